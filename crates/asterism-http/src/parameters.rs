//! The parameters in paths, queries and headers. Each has one type, which parses and documents it.

use std::{net::IpAddr, time::Duration};

use asterism_api::v1;
use asterism_client::{
    input::{KillArg, RequestIdArg, Stage},
    time::{duration, time_ms},
    trace::{Connection, OneService},
};
use asterism_model::{HostRef, Name, config::NAME_PATTERN};
use serde_json::{Value, json};

use crate::{
    conditions::Tags,
    openapi::{Operation, Parameter},
    problem::Result,
    request::{Input, Location, Request},
};

const STAGES: [Stage; 3] = [Stage::Committed, Stage::Programmed, Stage::Verified];
const MAX_WAIT: Duration = Duration::from_secs(600);

/// `Type(value) = method of Request(location, name, parser), JSON Schema;`
macro_rules! parameters {
    ($(#[doc = $doc:literal] $type:ident($value:ty) = $read:ident($in:ident, $name:literal, $parse:expr), $schema:tt;)*) => {$(
        #[doc = $doc]
        pub struct $type(pub $value);

        impl Input for $type {
            fn describe(operation: &mut Operation) {
                operation.parameters.push(Parameter {
                    name: $name,
                    r#in: Location::$in,
                    description: $doc.trim(),
                    required: stringify!($read) == "required",
                    schema: json!($schema),
                });
            }

            fn extract(request: &Request) -> Result<Self> {
                request.$read(Location::$in, $name, $parse).map(Self)
            }
        }
    )*};
}

parameters! {
    /// The network's name.
    NetworkPath(Name) = required(Path, "network", str::parse), (name());
    /// The pool's name.
    PoolPath(Name) = required(Path, "pool", str::parse), (name());
    /// The host's name within its pool.
    HostName(Name) = required(Path, "host", str::parse), (name());
    /// The controller's node id.
    NodePath(u64) = required(Path, "node", number), {"type": "integer"};
    /// The revision of a change.
    RevisionPath(u64) = required(Path, "revision", number), {"type": "integer"};

    /// `stale` reads the contacted controller's own state, and works without a quorum.
    Consistency(i32) = or_default(Query, "consistency", consistency),
        {"type": "string", "enum": ["linearizable", "stale"]};
    /// Only this network.
    NetworkFilter(Option<String>) = optional(Query, "network", str::parse), {"type": "string"};
    /// Only this pool.
    PoolFilter(Option<String>) = optional(Query, "pool", str::parse), {"type": "string"};
    /// Only this host, as `POOL/HOST`.
    HostFilter(Option<String>) = optional(Query, "host", str::parse), {"type": "string"};
    /// Only VMs that match, as in `asterctl vm find`.
    Find(Option<String>) = optional(Query, "find", str::parse), {"type": "string"};
    /// The VM's name or uuid.
    Vm(String) = required(Query, "vm", str::parse), {"type": "string"};
    /// The VM's current pool, if its name is not unique.
    SourcePool(Option<String>) = optional(Query, "from", str::parse), {"type": "string"};
    /// A VM as in `asterctl vm find`, or `POOL/HOST`.
    Source(String) = required(Query, "from", str::parse), {"type": "string"};
    /// The other end, in the same forms as `from`.
    Destination(String) = required(Query, "to", str::parse), {"type": "string"};
    /// Names the firewall rule that decides this connection: `tcp/22`, `udp/53` or `icmp`.
    Service(Option<OneService>) = optional(Query, "service", str::parse), {"type": "string"};
    /// The source address, for firewall rules about prefixes.
    SourceAddress(Option<IpAddr>) = optional(Query, "from_address", str::parse), {"type": "string"};
    /// The destination address, for firewall rules about prefixes.
    DestinationAddress(Option<IpAddr>) = optional(Query, "to_address", str::parse), {"type": "string"};
    /// At least one of `host:POOL/HOST`, `pool:POOL`, `link:POOL/HOST,POOL/HOST` and `controller:ID`.
    Kills(Vec<KillArg>) = repeated(Query, "kill", str::parse), {"type": "array", "items": {"type": "string"}};
    /// Only entries of this caller.
    User(String) = or_default(Query, "user", str::parse), {"type": "string"};
    /// Only entries of this time or later, in RFC 3339 and UTC.
    Since(u64) = or_default(Query, "since", time_ms), {"type": "string"};
    /// Only this many of the newest entries.
    Limit(u64) = or_default(Query, "limit", number), {"type": "integer"};
    /// Only events with a greater sequence number.
    After(u64) = or_default(Query, "after", number), {"type": "integer"};
    /// Resumes a stream after this event. Overrides `after`.
    LastEventId(Option<u64>) = optional(Header, "Last-Event-ID", number), {"type": "integer"};
    /// The stage to compare with. Default: `verified`.
    TargetStage(Option<Stage>) = optional(Query, "stage", stage),
        {"type": "string", "enum": STAGES.map(<&str>::from)};

    /// The stage that the change must reach before the response. Default: `programmed`.
    Wait(Option<Stage>) = optional(Query, "wait", stage),
        {"type": "string", "enum": STAGES.map(<&str>::from)};
    /// The time limit for `wait`, at most `10m`. Default: `30s`, more while XCP-ng pools finish tunnels.
    WaitTimeout(Option<Duration>) = optional(Query, "wait_timeout", wait_timeout), {"type": "string"};
    /// Wait for unreachable hosts too.
    WaitUnreachable(bool) = or_default(Query, "wait_unreachable", boolean), {"type": "boolean"};
    /// Check the change and report its effect, but do not make it.
    DryRun(bool) = or_default(Query, "dry_run", boolean), {"type": "boolean"};
    /// Forget the hosts at once, without cleaning their switches.
    Force(bool) = or_default(Query, "force", boolean), {"type": "boolean"};
    /// The ETag that the object must have, or `*` if it must exist.
    IfMatch(Vec<Tags>) = repeated(Header, "If-Match", str::parse), {"type": "string"};
    /// `*` if the object must not exist.
    IfNoneMatch(Vec<Tags>) = repeated(Header, "If-None-Match", str::parse), {"type": "string"};
    /// `SESSION:SEQUENCE`. A request that is repeated with the same id takes effect once.
    GivenRequestId(Option<RequestIdArg>) = optional(Header, "Request-Id", str::parse), {"type": "string"};
}

/// The pool and the host in a path.
pub struct HostPath(pub HostRef);

impl Input for HostPath {
    fn describe(operation: &mut Operation) {
        PoolPath::describe(operation);
        HostName::describe(operation);
    }

    fn extract(request: &Request) -> Result<Self> {
        Ok(Self(HostRef { pool: PoolPath::extract(request)?.0, host: HostName::extract(request)?.0 }))
    }
}

impl Input for Connection {
    fn describe(operation: &mut Operation) {
        Service::describe(operation);
        SourceAddress::describe(operation);
        DestinationAddress::describe(operation);
    }

    fn extract(request: &Request) -> Result<Self> {
        Ok(Self {
            service: Service::extract(request)?.0,
            from_address: SourceAddress::extract(request)?.0,
            to_address: DestinationAddress::extract(request)?.0,
        })
    }
}

fn name() -> Value {
    json!({"type": "string", "pattern": format!("^{NAME_PATTERN}$")})
}

fn number(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("`{text}` is not valid; expected a whole number, 0 or greater"))
}

fn boolean(text: &str) -> Result<bool, String> {
    one_of(text, &[("true", true), ("false", false)])
}

fn consistency(text: &str) -> Result<i32, String> {
    let choices = [("linearizable", v1::Consistency::Linearizable), ("stale", v1::Consistency::Stale)];
    one_of(text, &choices).map(i32::from)
}

fn stage(text: &str) -> Result<Stage, String> {
    one_of(text, &STAGES.map(|stage| (stage.into_str(), stage)))
}

fn one_of<T: Copy>(text: &str, choices: &[(&str, T)]) -> Result<T, String> {
    choices.iter().find(|(name, _)| *name == text).map(|(_, value)| *value).ok_or_else(|| {
        let names: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
        format!("`{text}` is not valid; expected one of {}", names.join(", "))
    })
}

fn wait_timeout(text: &str) -> Result<Duration, String> {
    let timeout = duration(text)?;
    if timeout > MAX_WAIT {
        return Err(format!("`{text}` is too long; expected at most {MAX_WAIT:?}"));
    }
    Ok(timeout)
}
