//! What may differ from the recordings, each with its reason. The one place for that.

use asterism_xapi_sim::{Simulator, Value};

/// Exchanges whose answers are not compared.
const WHOLE: &[(&str, u64, &str)] = &[
    ("01-session.jsonl", 71, "its session was opened with XML-RPC"),
    ("05-events.jsonl", 133, "the parameter names xapi's own number of the session; ours names the session"),
    ("15-restart", 9, "it was under way when the toolstack stopped"),
];

/// Fields whose values are not compared, only their types.
const VALUES: &[(&str, &str)] = &[
    ("host.cpu_info", "of the harness's processor"),
    ("pool.cpu_info", "of the harness's processor"),
    ("host.software_version", "the harness's build, where ours names a product"),
    ("pool.restrictions", "of licences, which nothing here looks at"),
    ("host.allowed_operations", "not kept here: of all objects only VIFs tell what may be done with them"),
    ("host.edition", "of licences"),
    ("host.license_server", "of licences"),
    ("host.virtual_hardware_platform_versions", "the harness's hosts differ in it"),
    ("network.name_description", "the harness's physical networks have one"),
    ("vm.name_label", "the harness names its control domain after itself"),
    ("pif.MTU", "the harness's network daemon says 1500 of every bridge; here it is the network's"),
    ("task.backtrace", "ours has no OCaml"),
    ("task.current_operations", "cancelling a finished task leaves a mark that means nothing"),
    ("event.next[0].timestamp", "the recording's clock"),
    ("event.next[0].snapshot.name_description", "the harness's physical networks have one"),
];

/// The same for recordings of 26.1.4: another pool, on hosts with real Open vSwitch and the whole toolstack.
const VALUES_OF_26: &[(&str, &str)] = &[
    ("host.migrate_receive", "it names a session that is made for the migration; here the caller's"),
    ("host.editions", "of licences"),
    ("host.chipset_info", "of the recorded machine"),
    ("host.license_params", "of licences"),
    ("host.capabilities", "of the recorded machine"),
    ("host.bios_strings", "of the recorded machine"),
    ("host.other_config", "when the host and its agent started"),
    ("host.iscsi_iqn", "of storage"),
    ("host.ssh_expiry", "not simulated"),
    ("host.PBDs", "of storage"),
    ("host.PCIs", "of the recorded machine"),
    ("host.host_CPUs", "of the recorded machine"),
    ("host.certificates", "those of hosts are simulated with HTTPS alone"),
    ("host.memory_overhead", "of the recorded machine"),
    ("host_metrics.memory_total", "of the recorded machine"),
    ("network.bridge", "XAPI's own names are counted on from another number"),
    ("pif.gateway", "simulated hosts have none"),
    ("pif.DNS", "simulated hosts have none"),
    ("pif_metrics.speed", "the recorded NICs are virtual"),
    ("pif_metrics.carrier", "the recorded NICs are virtual"),
    ("pif_metrics.vendor_id", "the recorded NICs are virtual"),
    ("pif_metrics.vendor_name", "the recorded NICs are virtual"),
    ("pif_metrics.device_id", "the recorded NICs are virtual"),
    ("pif_metrics.device_name", "the recorded NICs are virtual"),
    ("pif_metrics.pci_bus_path", "the recorded NICs are virtual"),
    ("pif_metrics.duplex", "the recorded NICs are virtual"),
    ("pool.allowed_operations", "not kept here"),
    ("pool.telemetry_uuid", "of a secret"),
    ("pool.wlb_verify_cert", "of workload balancing"),
    ("pool.tls_verification_enabled", "of certificates between hosts"),
    ("pool.uefi_certificates", "of firmware"),
    ("host.tls_verification_enabled", "of certificates between hosts"),
    ("pool.default_SR", "of storage"),
    ("pool.suspend_image_SR", "of storage"),
    ("pool.crash_dump_SR", "of storage"),
    ("task.allowed_operations", "not kept here"),
    ("task.other_config", "of cancelling, which is not simulated"),
    ("task.resident_on", "the host that did the work; here the one that was asked"),
    ("vif.allowed_operations", "of the states of VMs, not kept here"),
    ("vif.current_operations", "of tasks under way, not kept here"),
    ("vm.current_operations", "of tasks under way, not kept here"),
];

/// Classes of `valid_ref_counts` that are not simulated, or whose objects the recorded pool had others of.
pub(super) const NOT_COUNTED_OF_26: &[&str] = &[
    "certificate",
    "driver_variant",
    "host_cpu",
    "host_driver",
    "pbd",
    "pci",
    "pif_metrics",
    "secret",
    "session",
    "sm",
    "sr",
    "task",
    "user",
    "vm_guest_metrics",
];

/// Fields of VMs whose values are not compared: nothing of them concerns networks, and the harness chose
/// them.
const VM_VALUES: &[&str] = &[
    "HVM_boot_policy",
    "VCPUs_at_startup",
    "VCPUs_max",
    "actions_after_reboot",
    "allowed_operations",
    "consoles",
    "domain_type",
    "domarch",
    "generation_id",
    "memory_dynamic_max",
    "memory_dynamic_min",
    "memory_overhead",
    "memory_static_max",
    "memory_target",
    "name_description",
    "other_config",
    "user_version",
];

/// Classes of `valid_ref_counts` that are not simulated.
pub(super) const NOT_COUNTED: &[&str] = &["console", "vm_metrics", "vif_metrics"];

/// Whether an exchange is not compared.
pub(super) fn is_skipped(file: &str, number: u64) -> bool {
    WHOLE.iter().any(|(name, line, _)| *name == file && *line == number)
}

/// Whether the values of a field are not compared; `place` is the class, perhaps an index, and the field.
pub(super) fn is_ignored(place: &str) -> bool {
    is_vm_field(place, VM_VALUES)
        || VALUES.iter().any(|(name, _)| place == *name || place.starts_with(&format!("{name}.")))
}

fn is_vm_field(place: &str, fields: &[&str]) -> bool {
    place.strip_prefix("vm.").is_some_and(|field| fields.contains(&field.split('.').next().unwrap_or(field)))
}

/// Whether the values of a field are not compared in recordings of 26.1.4.
pub(super) fn is_ignored_in_26(place: &str) -> bool {
    const OF_THE_HYPERVISOR: &[&str] = &[
        "NVRAM",
        "VCPUs_params",
        "bios_strings",
        "guest_metrics",
        "last_boot_CPU_flags",
        "last_booted_record",
        "memory_dynamic_max",
        "memory_static_min",
        "platform",
        "recommendations",
        "requires_reboot",
        "reference_label",
        "start_delay",
        "xenstore_data",
        "HVM_boot_params",
        "HVM_shadow_multiplier",
        "actions_after_crash",
        "actions_after_shutdown",
        "has_vendor_device",
        "hardware_platform_version",
        "metrics",
        "parent",
        "domid",
        "is_default_template",
        "affinity",
        "VCPUs_max",
        "tags",
    ];
    let is_it = |name: &str| {
        place == name || place.strip_prefix(name).is_some_and(|rest| rest.starts_with(['.', '[']))
    };
    is_vm_field(place, OF_THE_HYPERVISOR) || VALUES_OF_26.iter().any(|(name, _)| is_it(name))
}

/// Objects that the recorded pool of 26.1.4 had and that are not simulated: of other classes, and
/// certificates of hosts.
pub(super) fn is_not_simulated(class: &serde_json::Value, record: &serde_json::Value) -> bool {
    const CLASSES: &[&str] =
        &["vm_metrics", "vm_guest_metrics", "sr", "pbd", "host_driver", "driver_variant", "message"];
    let class = class.as_str().unwrap_or_default().to_ascii_lowercase();
    let is_of_host = || record["type"].as_str().is_some_and(|kind| kind.starts_with("host"));
    CLASSES.contains(&class.as_str()) || (class == "certificate" && is_of_host())
}

/// Sets whose order is that of references, which is chance.
pub(super) fn is_unordered(place: &str) -> bool {
    place == "pool.certificate_list"
}

/// Removes the objects that the recorded pool lacked: control domains of slaves,
/// PIFs that were plugged, and wires.
pub(super) fn make_like_the_recorded_pool(simulator: &Simulator) {
    let hosts = ["h2", "h3"].map(|name| simulator.host(name));
    simulator.edit(|database| {
        for host in hosts {
            let domain = database.text("host", &host, "control_domain").to_owned();
            database.destroy("VM", &domain);
            database.set("host", &host, "control_domain", Value::null_ref());
        }
        for pif in database.refs("PIF") {
            database.set("PIF", &pif, "igmp_snooping_status", Value::text("unknown"));
            let metrics = database.text("PIF", &pif, "metrics").to_owned();
            database.set("PIF_metrics", &metrics, "carrier", Value::Bool(false));
            database.set("PIF_metrics", &metrics, "speed", Value::Int(0));
        }
    });
}

/// Synchronous calls have short-lived tasks in xapi; some of them show as deletions of unknown objects.
pub(super) fn is_passing_task(event: &serde_json::Value, names: &super::names::Names) -> bool {
    event["class"] == "task"
        && event["operation"] == "del"
        && names.ours(event["ref"].as_str().unwrap()).is_none()
}

/// Metrics without an owner are deleted periodically, so the simulator may do it at another moment.
pub(super) fn is_collected(event: &serde_json::Value) -> bool {
    event["class"] == "pif_metrics" && event["operation"] == "del"
}
