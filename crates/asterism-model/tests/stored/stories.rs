//! The histories whose states are kept, and what is refused after them.

/// A history that leaves every kind of record, event and reply in the state.
pub const HISTORY: &str = "
    @1000 init lab id=42334
    claim c1
    pool p1
    pool p2
    pool p3
    pool p4
    remove-pool p4
    @2000 host p1/a lan=10.0.0.1 san=10.1.0.1/9000
    host p1/b lan=10.0.0.2 san=10.1.0.2/9000 ovsdb=ssl:10.0.0.2 datapath=netdev
    host p1/c lan=10.0.0.3 san=10.1.0.3/9000 ovsdb=unix:/run/openvswitch/db.sock
    host p2/a 10.0.1.1
    host p2/b 10.0.1.2
    host p3/a fd00::1
    @3000 network n1 p1:lan:b p2 prefer=p1 vni=77
    network n2 p1:san encap=gre mtu=1400
    network n3 p3 encap=geneve
    network n4 p2
    adopt n1:vni=77:p1=h2:p2=h4:center=p1:cause=preferred n2:vni=1:p1=h1:center=p1 n4:vni=2
    @4000 update n1 mtu=1400
    disable p1/a
    remove p2/b
    remove p1/c
    adopt n1:vni=77:p1=h2:p2=h4:center=p2:cause=dead n2:vni=1:p1=h2:center=p1:cause=disabled
    forget h3
    delete n4
    session
    s1#1 pool p5
    session
    s2#1 host p5/a fd00::5
    session
    s3#1 network n5 p5
    session
    s4#1 session
    session
";

/// A history that came later, and leaves in the state what the first does not have.
pub const MOVES: &str = "
    @1000 init lab id=42335
    claim c1
    settings bfd=2500 mode=read-only
    settings mode=active
    pool p1
    pool p2
    pool p3
    host p1/a 10.0.0.1
    host p1/b 10.0.0.2
    host p1/c 10.0.0.3
    host p2/a 10.0.1.1
    host p2/b 10.0.1.2
    host p3/a 10.0.2.1
    uplinks h6 one
    uplinks h5 one
    uplinks h5 several
    @2000 network n1 p1 p2 p3 vni=77 resilience=dual detection=fast
    network n2 p1 resilience=dual
    network n3 p2
    adopt n1:vni=77:p1=h1+h2:p2=h4+h5:p3=h6:center=p1 n2:vni=1:p1=h2+h1:center=p1
    @3000 move n2 p1/c
    adopt n2:vni=1:p1=h2+h3~h2/standby>h3:center=p1
    move-pool n1 p2
    adopt n1:vni=77:p1=h1+h2:p2=h4+h5:p3=h6:center=p1:next=p2~:cause=moved
    move-pool n1 p1
    @4000 adopt n1:vni=77:p1=h2+h3:p2=h4+h5:p3=h6:center=p1:cause=dead:evidence=no-word-for-3s
    move-pool n1 p3
    adopt n1:vni=77:p1=h2+h3:p2=h5:p3=h6:center=p1:next=p3~:cause=cut-off
    move n1 p1/c
    adopt n1:vni=77:p1=h2+h3~h2>h3:p2=h5:p3=h6:center=p1:next=p3~:cause=moved
    @5000 adopt n1:vni=77:p1=h3+h2:p2=h5:p3=h6:center=p3:cause=moved
    move n1 p1/a
    move-pool n1 p2
    session
    s1#1 move n1 p1/b
    session
    s2#1 settings bfd=100
    update n2 detection=fast
    disable p2/b
";

/// Changes with a caller.
pub const AUDITED: &str = "
    @1000 by=alice:admin@10.0.0.9 init lab id=42337
    claim c1
    @2000 by=bob:operator@fd00::9 pool p1
    by=bob:operator@fd00::9 host p1/a lan=10.0.0.1
    by=bob:operator@fd00::9 session
    by=bob:operator@fd00::9 xapi-pool x1 pin=ab
    @3000 by=carol:viewer@10.0.0.8 denied Write
    @4000 by=bob:operator@fd00::9 network n1 p1:lan
    by=bob:operator@fd00::9 settings mode=read-only
";

/// XAPI pools.
pub const XAPI: &str = "
    @1000 init lab id=42336
    claim c1
    xapi-pool x1 pin=ab
    xapi-pool x2
    @2000 inventory x1 a#1@10.0.0.1,xenbr1=10.1.0.1/9000,cert=ab b#2@10.0.0.2,xenbr1=10.1.0.2 c#3@10.0.0.3,xenbr1=10.1.0.1
    access x1 address=https://10.0.0.2 pin=cd
    network n1 x1:xenbr1:a
    adopt n1:vni=7:p1=h2:center=p1
    @3000 inventory x1 b#2@10.0.0.2,disabled,dead,xenbr1=10.1.0.3,cert=ef c#3@10.0.0.9
    inventory x2 a#1@fd00::1
    remove-pool x2
    session
    s1#1 xapi-pool x3
";

/// Adopted networks.
pub const ADOPTED: &str = "
    @1000 init lab id=42337
    claim c1
    xapi-pool x1
    xapi-pool x2
    inventory x1 a#1@10.0.0.1,xenbr1=10.1.0.1 b#2@10.0.0.2,xenbr1=10.1.0.2
    inventory x2 a#3@10.0.0.3,xenbr1=10.1.0.3
    @2000 take n1 plugin=240 vni=7 x1:10:xapi0:xenbr1:b
    take n2 plugin=241 vni=8 one-star center=x2 x1:11:xapi1:xenbr1:a x2:12:xapi0:xenbr1:a
    take n3 plugin=242 vni=9 x1:13:xapi2:xenbr1:a
    @3000 release n3
    forget-network n3
    release n1
";

pub const REFUSED_ADOPTED: &[&str] = &[
    "take n9 vni=10 x1:10:xapi9:xenbr1:b",
    "take n9 vni=10 x1:19:xapi/9:xenbr1:b",
    "take n9 vni=10 center=x2 x1:19:xapi9:xenbr1:b",
    "update n1 mtu=1300",
    "move-pool n2 x1",
];

/// A controller whose state was not the others'.
pub const DIVERGED: &str = "
    @1000 init lab id=42337
    claim c1
    @2000 diverged c3 index=812
";

/// What level 5 enables. A removed pool takes its links along.
pub const SITES: &str = r#"
    @1000 init lab id=42337
    claim c1
    level 5
    pool p1
    pool p2
    pool p3
    json {"set_bfd_secret":{"secret":[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16]}}
    json {"set_bfd_multiplier":{"link":[1,2],"epoch":1,"multiplier":10}}
    json {"set_bfd_multiplier":{"link":[1,3],"epoch":1,"multiplier":30}}
    json {"set_bfd_multiplier":{"link":[2,3],"epoch":1,"multiplier":10}}
    json {"set_bfd_multiplier":{"link":[2,3],"epoch":1,"multiplier":null}}
    remove-pool p3
    json {"change_settings":{"default_tunnels":"shared"}}
    network a p1
    network b p1
    network c p1
    network d p1
    json {"adopt_topology":{"epoch":1,"based_on":13,"changes":{"58786561":{"vni":1,"stars":{},"pool_center":null}}}}
    update c tunnels=own
    delete d
    json {"change_webhook":{"name":"chat","receiver":{"secret":{"key":"00ff","sealed":"ab"},"is_text":true}}}
    json {"change_webhook":{"name":"chat","receiver":null}}
    json {"change_webhook":{"name":"chat","receiver":{"secret":{"key":"00ff","sealed":"ab"},"is_text":true}}}
    json {"record_alarms":{"epoch":1,"number":1,"open":{"x":{"since":5,"is_critical":true,"fields":{"a":"b"}},"y":null},"quorum_returned":7,"events":[{"kind":"k","fields":{"a":"b"},"text":"t"}]}}
    json {"record_delivery":{"epoch":1,"webhook":"chat","through":99,"missed":0,"error":"e"}}
"#;

/// What level 2 enables.
pub const RAISED: &str = "
    @1000 init lab id=42337
    claim c1
    xapi-pool x1 pin=ab
    @2000 level 2
    reseal 00ff
";

/// What level 3 enables.
pub const CORRECTED: &str = "
    @1000 init lab id=42337
    claim c1
    @90000000 level 3
    correct-clock 5000
";

/// Pools' reports of their trust in the cluster.
pub const DISTRUSTED: &str = "
    @1000 init lab id=42343
    claim c1
    level 3
    xapi-pool x1 pin=ab
    report x1 trusts=ab
    @2000 report x1 trusts-other=cd
    @3000 report x1 refuses
    xapi-pool x2 pin=ab
    report x2 refuses
    report x2 accepts
";

/// Membership changes.
pub const MEMBERS: &str = "
    @1000 init lab id=42337
    claim c1
    pool p1
    host p1/a 10.0.0.1
    network n1 p1
    invite c4 10.9.0.4:7400 learner
    invite c4 10.9.0.4:7400
    join c4
    invite c5 10.9.0.5:7400 replaces=c2
    retire c2
    drain-node c3
    drain-node c1
    undrain-node c1
    @2000 restore c1 c3 c4
    claim c1
    invite c6 10.9.0.6:7400 learner
    @3000 recover c1 c3 c4
    claim c1
    invite c7 10.9.0.7:7400 learner
    drain-node c7
";

pub const REFUSED_MEMBERS: &[&str] = &["invite c2 10.9.0.2:7400", "invite c7 10.9.0.8:7400"];

/// What leaves its refusals in the state of [`HISTORY`].
pub const REFUSED: &[&str] = &[
    "pool p1",
    "remove-pool p1",
    "enable p1/z",
    "host p1/x 10.0.0.9/100",
    "host p1/x 127.0.0.1",
    "host p1/x san=10.0.9.9",
    "host p1/x 10.0.0.9 ovsdb=ssl:10.0.0.1",
    "network n9 p1:san mtu=9000",
    "network n9 p1 p3",
    "network n9 p1 vni=77",
    "update n9",
];

pub const REFUSED_MOVES: &[&str] =
    &["settings bfd=7", "move n1 p2/b", "move n3 p2/a", "move-pool n3 p2", "adopt n3:vni=5:p1=h1:center=p1"];

pub const REFUSED_XAPI: &[&str] = &[
    "xapi-pool x4 uuid=49",
    "host x1/z 10.0.0.8",
    "remove x1/b",
    "network n2 x1:xenbr7",
    "network n2 x1:xenbr1 encap=geneve",
    "network n2 x2:xenbr1",
    "move n1 x1/b",
];

/// An encrypted network, and a host that has what it needs for one.
pub const ENCRYPTED: &str = "
    @1000 init lab id=42340
    claim c1
    level 2
    keys 00112233445566778899aabbccddeeff first
    pool p1
    host p1/a 10.0.0.1
    guard h1 present
    network n1 p1 encrypted=yes
";

/// An encrypted network whose hosts have certificates.
pub const CERTIFIED: &str = "
    @1000 init lab id=42341
    claim c1
    level 2
    keys 00112233445566778899aabbccddeeff first
    pool p1
    host p1/a 10.0.0.1
    guard h1 present certificate=hv-a
    network n1 p1 encrypted=yes by=certificates
";

/// A host that was changed in place.
pub const UPDATED: &str = "
    @1000 init lab id=42342
    claim c1
    level 3
    pool p1
    host p1/a lan=10.0.0.1 san=10.1.0.1
    network n1 p1
    change-host p1/a lan=10.0.0.9/9000 wan=10.2.0.1 remove=san ovsdb=ssl:10.0.0.9
";

pub const REFUSED_UPDATES: &[&str] =
    &["host p1/a 10.0.0.8", "change-host p1/a vm=-/9000", "change-host p1/a lan=10.0.0.8 remove=lan"];

/// Only the extension to p2 over `lan` takes effect: the setting is off for the first, and the last is late.
pub const EXTENDED: &str = "
    @1000 init lab id=42350
    claim c1
    level 3
    pool p1
    pool p2
    pool p3
    network n1 p1
    extend 1 pool=3 transport=lan
    settings auto-extend=true
    extend 1 pool=2 transport=lan
    extend 1 pool=2 transport=san
";

pub const CONVERTED: &str = "
    @1000 init lab id=42351
    claim c1
    level 3
    pool p1
    host p1/a 10.0.0.1
    network n1 p1
    adopt n1:vni=7:p1=h1:center=p1
    update n1 shape=mesh
    adopt n1:vni=7:wiring=mesh:temporary=9
    protected-ports h1 missing
";

pub const UNDONE: &str = r#"
    @1000 init lab id=42352
    claim c1
    level 4
    pool p1
    host p1/a 10.0.0.1
    json {"update_host":{"host":{"pool":"p1","host":"a"},"change":{"set_transports":{"lan":{"outside":"192.0.2.1"}}}}}
    json {"limit_bfd":{"host":1,"epoch":1,"min_ms":300}}
    network n1 p1
    json {"update_network":{"network":"n1","change":{"description":"Web"}}}
    delete n1
    undelete n1
    rename n1 n2
    network n3 p1
    delete n3
    xapi-pool x1
    inventory x1 a#1@10.0.1.1
    remove-pool x1
    pool x1
"#;

/// Continues [`UNDONE`].
pub const OBSERVED: &str = r#"
    json {"revoke_certificate":{"name":"bob","key_id":"ab"}}
    json {"issue_token":{"id":"cd","token":{"node":2,"expires":9000,"secret":"ef","used_by":null}}}
    json {"use_token":{"id":"cd","attempt":"01","now":1000}}
    json {"record_history":{"epoch":1,"report":{"number":1,"begun":[{"fault":{"link":[1,2]},"since":5,"vms":[]}],"ended":[{"lost":1},{"silent":1}],"of_outages":[{"kind":"k","fields":{"a":"b"},"text":"t"}],"of_vms":[]}}}
"#;

pub const FIREWALL_EDITS: &str = r#"json {"change_firewall":{"network":"n1","edits":["remove",{"replace":{"mode":"off","default":"allow","fail":"open","groups":{"old":[]},"rules":[{"name":"a","action":"deny","from":"any","to":"fd00::/8","ports":["any"]}]}},{"mode":"enforce"},{"default":"deny"},{"fail":"closed"},{"routers":["vm:gw"]},{"addresses":{"vm":"mac:02:00:00:00:00:01","addresses":["10.0.0.1"]}},{"set_group":{"name":"web","selectors":["tag:web"]}},{"remove_group":"old"},{"set_rule":{"rule":{"name":"b","action":"allow","from":"web","to":"vm:db","ports":["tcp/22","udp/5-9","icmp"]},"before":"a"}},{"remove_rule":"a"}]}}"#;

pub const FIREWALL_MEMBERS: &str = r#"json {"record_members":{"epoch":1,"networks":{"1":{"02:00:00:00:00:01":{"vm":"u","name":"db","tags":["web"],"pool":1},"02:00:00:00:00:02":{"vm":"gw","host":1},"02:00:00:00:00:03":null}},"ready":[1]}}"#;

pub const FILTERED: &[&str] = &[
    "@1000 init lab id=42360\nclaim c1\nlevel 5\npool p1\nnetwork n1 p1\nnetwork n2 p1",
    FIREWALL_EDITS,
    FIREWALL_MEMBERS,
    "by=alice:operator@10.0.0.9 firewall n2 mode=audit\ndelete n2",
];

pub const SUBNET_CHANGE: &str = "update n1 range=- router=10.7.0.1 dns=- pin=vm:db@10.7.0.2 pin=vm:old@-";

/// A subnet with a firewall that holds VMs to it, one without a firewall, and a deleted one.
pub const SUBNETS: &[&str] = &[
    "@1000 init lab id=42363\nclaim c1\nlevel 7\npool p1",
    "network n1 p1 subnet=10.7.0.0/24 range=10.7.0.100-10.7.0.199 dns=9.9.9.9 pin=vm:old@10.7.0.3",
    "network n2 p1 subnet=10.8.0.0/24\nnetwork n3 p1 subnet=10.9.0.0/24",
    r#"json {"record_members":{"epoch":1,"networks":{"1":{"02:00:00:00:00:01":{"vm":"db"},"02:00:00:00:00:02":{"vm":"gone"}},"2":{"02:00:00:00:00:03":{"vm":"web"}},"3":{"02:00:00:00:00:04":{"vm":"test"}}},"ready":[1,2,3]}}"#,
    r#"json {"record_members":{"epoch":1,"networks":{"1":{"02:00:00:00:00:02":null}},"ready":[]}}"#,
    SUBNET_CHANGE,
    "firewall n1 assigned=true\ndelete n3",
];

pub const INTERFACES: &str = r#"json {"update_network":{"network":"n1","change":{"interfaces":{"mail":{"address":"10.7.0.7","tags":["smtp"]}}}}}"#;
pub const RELEASE_ADDRESSES: &str = r#"json {"release_addresses":{"network":"n1","addresses":["10.7.0.3"]}}"#;

/// What level 8 adds to subnets: a running guest with an earlier lease, a halted one, and an interface.
pub const LEASES: &[&str] = &[
    "@1000 init lab id=42365\nclaim c1\nlevel 8\npool p1",
    "network n1 p1 subnet=10.7.0.0/24 pin=vm:db@10.7.0.2 pin=vm:gone@10.7.0.3 domain=n1.internal \
     route=10.9.0.0/16@10.7.0.1 unrouted=tag:back reserve=10.7.0.8/30 boot-file=ipxe.efi boot-server=10.7.0.4",
    r#"json {"record_members":{"epoch":1,"networks":{"1":{"02:00:00:00:00:01":{"vm":"u"},"02:00:00:00:00:02":{"vm":"gone"},"02:00:00:00:00:03":{"vm":"off"}}},"ready":[1]}}"#,
    r#"json {"record_members":{"epoch":1,"networks":{"1":{"02:00:00:00:00:01":{"vm":"u","name":"db"},"02:00:00:00:00:02":null,"02:00:00:00:00:03":{"vm":"off","is_halted":true}}},"ready":[],"guests":{"1":{"in_use":["10.7.0.99"]}}}}"#,
    INTERFACES,
];

pub const HOST_ACCESS: &str = r#"json {"record_host_access":{"epoch":1,"keys":{"1":{"own":"0202020202020202020202020202020202020202020202020202020202020202","issuer":"0101010101010101010101010101010101010101010101010101010101010101"}},"refusing":["0101010101010101010101010101010101010101010101010101010101010101",[1]]}}"#;

/// What level 8 adds to hosts and firewalls.
pub const SECURED: &[&str] = &[
    "@1000 init lab id=42364\nclaim c1\nlevel 7\npool p1\nhost p1/a 10.0.0.1\nnetwork n1 p1",
    "firewall n1 mode=enforce\nlevel 8\nretire c2",
    r#"json {"replace_host_ca":{"authority":"0101010101010101010101010101010101010101010101010101010101010101","secret":{"key":"00ff","sealed":"ab"}}}"#,
    HOST_ACCESS,
];

/// What level 7 adds to firewalls and names.
pub const RENAMED: &str = r#"
    @1000 init lab id=42362
    claim c1
    level 7
    pool p1
    host p1/a 10.0.0.1
    json {"record_seen":{"epoch":1,"answered":[1],"closed":{}}}
    network n1 p1
    json {"change_firewall":{"network":"n1","edits":[{"mode":"enforce"},{"set_group":{"name":"g","selectors":["outside"]}}]}}
    rename-host p1/a kvm
    rename-pool p1 paris
"#;

/// What level 6 adds to alarms.
pub const SILENCED: &str = r#"
    @1000 init lab id=42361
    claim c1
    level 6
    pool p1
    host p1/a 10.0.0.1
    json {"change_webhook":{"name":"chat","receiver":{"secret":{"key":"00ff","sealed":"ab"},"is_text":true,"is_critical_only":true}}}
    json {"record_alarms":{"epoch":1,"number":1,"open":{"x":{"since":5,"is_critical":true,"fields":{"a":"b"}}},"quorum_returned":null,"events":[],"absences":{"maintenance":{"host/p1/a":5},"empty_hosts":[1]}}}
    json {"silence_alarm":{"alarm":"x","until":8000,"reason":"r"}}
    json {"silence_alarm":{"alarm":"x","until":null,"reason":""}}
    json {"silence_alarm":{"alarm":"x","until":9000,"reason":"r"}}
"#;

pub const EXTENDED_FIREWALL: &str = r#"json {"change_firewall":{"network":"n1","edits":["remove_limits",{"set_limits":{"max_macs":8,"exempt":["vm:gw"]}},{"macs":{"vm":"vm:db","macs":["00:00:5e:00:01:07"]}},{"set_rule":{"rule":{"name":"vpn","action":"deny","from":"ip:10.0.0.0/8","to":"any","ports":["esp","proto/115"]}}}]}}"#;
pub const SICKNESS: &str = r#"json {"record_sickness":{"host":7,"epoch":9,"record":{"stage":{"sick":[{"address":"10.0.0.1","encapsulation":"vxlan","defect":{"loss":{"per_mille":[50,0]}}},{"address":"10.0.0.1","encapsulation":"gre","defect":{"limit":{"largest":1350,"is_exact":true}}}]},"relapses":1}}}"#;

pub const LOST_RULES: &str = r#"json {"record_lost_rules":{"epoch":1,"network":1,"host":1}}"#;

/// Continues [`FILTERED`].
pub const LIMITED: [&str; 4] = [
    "level 6\nhost p1/a 10.0.0.1",
    EXTENDED_FIREWALL,
    LOST_RULES,
    r#"json {"record_members":{"epoch":1,"networks":{"1":{"02:00:00:00:00:01":{"vm":"replica"}}},"ready":[]}}"#,
];
