//! The messages that have a generated view, and how each view differs from its message.

use Rule::{Added, Computed, Flattened, Hidden, KeepsMessage, Named, Omitted, Renamed, Required, Time};

type Text = &'static str;

/// Lists of fields are separated by spaces.
#[derive(Clone, Copy)]
pub enum Rule {
    /// The view's name, in place of the message's name with `View`. It must be the first rule.
    Named(Text),
    /// These fields are not shown.
    Hidden(Text),
    /// These are shown unless they are empty.
    Omitted(Text),
    /// These messages count as empty if they are absent.
    Required(Text),
    /// The fields of this required message are shown in its place.
    Flattened(Text),
    /// These become RFC 3339 times, and lose `_ms`.
    Time(Text),
    Renamed(Text, Text),
    /// The field has this type. The view's function of the same name computes it from the message.
    Computed(Text, Text),
    /// A computed field that the message lacks. It comes first if `after` is empty.
    Added {
        name: Text,
        kind: Text,
        after: Text,
        doc: Text,
    },
    /// The private field `message` has a copy.
    KeepsMessage,
}

/// The module in `src/view/`, the message, and the rules.
#[rustfmt::skip]
pub const VIEWS: &[(Text, Text, &[Rule])] = &[
    ("adoption", "Adoption", &[Hidden("receipt")]),
    ("adoption", "PluginSign", &[Named("SignView")]),
    ("adoption", "AdoptableNetwork", &[Named("AdoptableView")]),
    ("adoption", "AdoptablePool", &[]),
    ("adoption", "AdoptableHost", &[]),
    ("alarm", "Alarm", &[Time("since_ms")]),
    ("alarm", "AlarmSilence", &[Time("until_ms")]),
    ("certificate", "KnownCertificate", &[Time("starts_ms ends_ms")]),
    ("cluster", "ClusterStatus", &[
        Named("ClusterView"),
        Renamed("controllers", "replicas"),
        Hidden("feature_level secrets clock_ms recent_leaders failing_webhooks"),
        Hidden("silences maintenance_seconds lost_with diagnosis"),
        Computed("waiting_for", "Option<String>"),
        Added { name: "has_quorum", kind: "Option<bool>", after: "leader",
            doc: "Whether a majority of the voters answers; null before the cluster is initialised." },
    ]),
    ("cluster", "InvitedMember", &[Named("InvitedView"), Hidden("is_silent")]),
    ("cluster", "ControllerStatus", &[
        Named("ReplicaStatusView"),
        Time("started_at_ms certificate_ends_ms"),
        Hidden("feature_level secrets_keys vitals digests lost_changes other_history loss_unknown"),
        Hidden("refusal duplicates times_deposed key_id host_access"),
    ]),
    ("config_changes", "ResourceChange", &[Hidden("withdrawal")]),
    ("config_changes", "FieldChange", &[]),
    ("config_changes", "VmImpact", &[]),
    ("event", "Event", &[Time("at_ms"), Renamed("kind", "event")]),
    ("explanation", "Finding", &[]),
    ("firewall", "Firewall", &[Hidden("mark"), Renamed("default_action", "default")]),
    ("firewall", "FirewallSummary", &[
        Renamed("default_action", "default"),
        Added { name: "text", kind: "String", after: "rules", doc: "As one phrase." },
    ]),
    ("firewall", "FirewallRule", &[]),
    ("firewall", "FirewallGroup", &[]),
    ("firewall", "FirewallAddresses", &[]),
    ("firewall", "FirewallLimits", &[]),
    ("firewall", "DroppedFrames", &[]),
    ("firewall", "FirewallMember", &[Hidden("selectors")]),
    ("firewall", "FirewallHost", &[]),
    ("firewall", "FirewallVerdict", &[]),
    ("firewall", "RefusedConnection", &[]),
    ("forecast", "Forecast", &[Hidden("mark")]),
    ("forecast", "NetworkForecast", &[Omitted("gateway same_as"), Computed("cut", "Option<InterruptionView>")]),
    ("forecast", "GatewayForecast", &[
        Hidden("remedy"),
        Added { name: "text", kind: "String", after: "hosts_cut", doc: "For people." },
    ]),
    ("forecast", "Succession", &[]),
    ("forecast", "ControllersForecast", &[Named("ControllersView"), Omitted("without_dhcp")]),
    ("gateway", "Gateway", &[
        Added { name: "text", kind: "String", after: "allow_unencrypted", doc: "As one phrase." },
    ]),
    ("gateway", "ConfirmedVlan", &[]),
    ("gateway", "GatewayHost", &[]),
    ("host", "Host", &[Omitted("vm_count vm_interfaces tunnel_traffic")]),
    ("host", "Transport", &[Omitted("outside")]),
    ("host", "BfdLoad", &[Named("BfdView"), Omitted("shared_interval_ms sentinel_interval_ms")]),
    ("host", "Office", &[Named("RoleView")]),
    ("host", "HostStatus", &[
        Omitted("has_never_answered"),
        Time("since_ms"),
        Added { name: "ovs_shortcomings", kind: "String", after: "ovs_version",
            doc: "Always empty, since only hosts with a supported Open vSwitch answer." },
    ]),
    ("host", "Fence", &[]),
    ("network", "Network", &[
        Omitted("description sharing gateway still_open adoption left_out vms vm_count vm_interfaces"),
        Omitted("firewall subnet interfaces failover_risks"),
        Hidden("silent_pools bridges xapi_uuids"),
        Computed("shape", "String"),
        Computed("conversion", "Option<ConversionView>"),
        Computed("pools", "BTreeMap<String, AttachmentView>"),
    ]),
    ("network", "DeletedNetwork", &[]),
    ("network", "NetworkAdoption", &[]),
    ("network", "LeftOutHost", &[Named("LeftOutView")]),
    ("network", "NetworkStatus", &[Omitted("failover_inside_pools_ms")]),
    ("plan", "Plan", &[
        Hidden("mark"),
        Added { name: "revision", kind: "u64", after: "", doc: "The revision that the plan is based on." },
        Added { name: "is_from_leader", kind: "bool", after: "", doc: "Whether the leader answered." },
    ]),
    ("plan", "PlannedChoice", &[Omitted("other_networks")]),
    ("plan", "PlannedHost", &[]),
    ("pool", "Pool", &[
        Added { name: "management", kind: "&'static str", after: "id",
            doc: "`static` if operators add the hosts, `xapi` if the pool reports them." },
    ]),
    ("pool", "XapiPool", &[Computed("trust", "TrustView")]),
    ("pool", "XapiPoolHost", &[Required("xapi"), Flattened("xapi")]),
    ("pool", "XapiHost", &[]),
    ("pool", "PoolTransport", &[]),
    ("pool", "PoolStatus", &[
        Omitted("unserved_vms alarms"),
        Time("since_ms"),
        Hidden("leftovers problems refuses_account"),
        Added { name: "unserved_vms", kind: "Vec<UnservedVmsView>", after: "waiting_for",
            doc: "VMs on networks that are deleted or don't span the pool." },
    ]),
    ("pool_check", "PoolCheck", &[
        Required("survey"),
        Flattened("survey"),
        Added { name: "severity", kind: "String", after: "",
            doc: "The worst of its items: `ok`, `note`, `warning` or `blocking`." },
    ]),
    ("pool_check", "PoolSurvey", &[]),
    ("pool_check", "SurveyedHost", &[]),
    ("pool_check", "SurveyedNetwork", &[]),
    ("pool_check", "CheckItem", &[]),
    ("pool_vm", "PoolVm", &[]),
    ("secrets", "RotateSecretsResponse", &[Named("RotatedView"), Hidden("left")]),
    ("settings", "Settings", &[]),
    ("sharing", "Sharing", &[]),
    ("subnet", "Subnet", &[Omitted("domain routes unrouted reserved boot_file boot_server")]),
    ("subnet", "DeclaredInterface", &[]),
    ("subnet", "HeldAddress", &[Time("since_ms")]),
    ("topology", "Topology", &[
        Omitted("sharing gateway still_open"),
        Hidden("has_firewall"),
        KeepsMessage,
        Computed("shape", "String"),
        Computed("conversion", "Option<ConversionView>"),
        Added { name: "root", kind: "Option<String>", after: "gateway", doc: "`pool/host`." },
    ]),
    ("topology", "Choice", &[Time("since_ms")]),
    ("topology", "NextPool", &[]),
    ("topology", "NextCenter", &[]),
    ("topology", "Drain", &[]),
    ("topology", "Star", &[]),
    ("topology", "Member", &[Named("StarMemberView"), Omitted("vms")]),
    ("topology", "Link", &[Omitted("traffic measurement")]),
    ("topology", "PathMeasurement", &[
        Added { name: "text", kind: "String", after: "age_seconds", doc: "As one phrase." },
    ]),
    ("traffic", "Traffic", &[Required("sent received")]),
    ("traffic", "Rate", &[]),
    ("upgrade", "FinalizeUpgradeResponse", &[Named("FinalizedView")]),
    ("verification", "Verification", &[
        Hidden("mark slowed_failover is_shared_failover_slow failover_remedy"),
        Omitted("measured"),
        Added { name: "is_well", kind: "bool", after: "mark", doc: "Nothing is worse than a note." },
    ]),
    ("verification", "Problem", &[
        Omitted("shared_with remedy ports pools harm id cause vms vms_at_risk"),
        Hidden("is_local has_unknown_vms is_maintenance"),
    ]),
    ("verification", "MeasuredPaths", &[]),
    ("verification", "AffectedVm", &[Hidden("key")]),
    ("vif_map", "VifMap", &[
        Added { name: "map", kind: "BTreeMap<String, String>", after: "vifs",
            doc: "The uuid of the target network, by interface uuid." },
        Added { name: "xe", kind: "String", after: "vifs", doc: "The map as arguments for `xe vm-migrate`." },
    ]),
    ("vif_map", "MappedVif", &[]),
    ("vm", "VmInterface", &[
        Named("VmView"),
        Omitted("traffic assigned_address address_in_use dhcp"),
        Time("last_seen_ms"),
        Hidden("is_link_up is_protected"),
        Added { name: "link", kind: "String", after: "mtu", doc: "`up`, `down` or `unknown`." },
    ]),
    ("vm", "DhcpExchange", &[Time("at_ms")]),
    ("webhook", "Webhook", &[]),
    ("webhook", "WebhookTest", &[]),
];
