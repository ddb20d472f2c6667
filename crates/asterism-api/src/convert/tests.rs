//! Tests round trips, field names in errors, and arbitrary input.

use std::{collections::BTreeMap, net::Ipv4Addr};

use asterism_model::{
    Authentication, Command, Datapath, Detection, Drain, DrainExtent, Encapsulation, HostChange, HostId,
    HostRef, HostSpec, Mode, Name, NetworkChange, NetworkSpec, NetworkState, Operation, OvsdbEndpoint,
    PoolAttachmentSpec, RequestId, Resilience, SessionId, SettingsChange, Shape, Timestamp, Transport,
    TransportChange, TransportName, TunnelMode, Vni, addresses::SubnetChange, firewall::Selector,
};
use expect_test::expect;
use proptest::{collection::btree_map, collection::vec, option, prelude::*};
use prost::Message;

use super::{enums::Mirror, *};
use crate::v1;

fn name() -> impl Strategy<Value = Name> {
    "[a-zA-Z0-9][a-zA-Z0-9._-]{0,9}".prop_map(|text| text.parse().unwrap())
}

fn transport_name() -> impl Strategy<Value = TransportName> {
    "[a-z0-9]{1,5}".prop_map(|text| text.parse().unwrap())
}

fn host_ref() -> impl Strategy<Value = HostRef> {
    (name(), name()).prop_map(|(pool, host)| HostRef { pool, host })
}

fn host_spec() -> impl Strategy<Value = HostSpec> {
    let endpoint = prop_oneof![
        (1..u32::MAX, 1..u16::MAX)
            .prop_map(|(ip, port)| format!("tcp:{}:{port}", std::net::Ipv4Addr::from(ip))),
        Just("ssl:[fd00::7]".to_owned()),
        Just("unix:/run/openvswitch/db.sock".to_owned()),
    ];
    let endpoint = endpoint.prop_filter_map("reaches somebody", |text| text.parse::<OvsdbEndpoint>().ok());
    let transport = (any::<std::net::IpAddr>(), any::<u16>()).prop_map(|(address, mtu)| Transport {
        address,
        mtu,
        outside: None,
    });
    let datapath = prop_oneof![Just(Datapath::System), Just(Datapath::Netdev)];
    (name(), endpoint, datapath, btree_map(transport_name(), transport, 0..3))
        .prop_map(|(name, ovsdb, datapath, transports)| HostSpec { name, ovsdb, datapath, transports })
}

fn attachments() -> impl Strategy<Value = BTreeMap<Name, PoolAttachmentSpec>> {
    let attachment = (transport_name(), option::of(name()))
        .prop_map(|(transport, preferred_host)| PoolAttachmentSpec { transport, preferred_host });
    btree_map(name(), attachment, 0..3)
}

fn resilience() -> impl Strategy<Value = Resilience> {
    prop_oneof![Just(Resilience::Single), Just(Resilience::Dual)]
}

fn detection() -> impl Strategy<Value = Detection> {
    prop_oneof![Just(Detection::Normal), Just(Detection::Fast)]
}

fn shape() -> impl Strategy<Value = Shape> {
    prop_oneof![Just(Shape::Stars), Just(Shape::Mesh)]
}

fn tunnels() -> impl Strategy<Value = Option<TunnelMode>> {
    option::of(prop_oneof![Just(TunnelMode::Own), Just(TunnelMode::Shared)])
}

fn settings_change() -> impl Strategy<Value = SettingsChange> {
    let mode = prop_oneof![Just(Mode::Active), Just(Mode::ReadOnly)];
    (option::of(any::<u32>()), option::of(mode), option::of(any::<bool>()), tunnels()).prop_map(
        |(bfd_budget, mode, auto_extend, default_tunnels)| SettingsChange {
            bfd_budget,
            mode,
            auto_extend,
            measure_paths: auto_extend.map(|is_on: bool| !is_on),
            set_max_revalidator: bfd_budget.map(|budget: u32| budget.is_multiple_of(2)),
            default_tunnels,
        },
    )
}

fn authentication() -> impl Strategy<Value = Authentication> {
    proptest::sample::select(vec![Authentication::Keys, Authentication::Certificates])
}

prop_compose! {
    fn subnet_change()(
        prefix in option::of(Just("10.7.0.0/16")),
        range in option::of(option::of(Just("10.7.1.1-10.7.2.9"))),
        router in option::of(option::of(any::<Ipv4Addr>())),
        dns in option::of(vec(any::<Ipv4Addr>(), 0..3)),
        pins in btree_map(name().prop_map(|it| Selector::Vm(it.to_string())), option::of(any::<Ipv4Addr>()), 0..3),
    ) -> Box<SubnetChange> {
        let (prefix, range) = (prefix.map(|it| it.parse().unwrap()), range.map(|it| it.map(|it| it.parse().unwrap())));
        SubnetChange { prefix, range, router, dns, pins }.into()
    }
}

prop_compose! {
    fn network_spec()(
        name in name(),
        encapsulation in proptest::sample::select(Encapsulation::ALL.to_vec()),
        mtu in option::of(any::<u16>()),
        vni in option::of(Vni::MIN.get()..=Vni::MAX.get()),
        (resilience, detection, shape) in (resilience(), detection(), shape()),
        (pools, preferred_pool) in (attachments(), option::of(name())),
        (is_encrypted, authentication) in (any::<bool>(), authentication()),
        (tunnels, subnet) in (tunnels(), option::of(subnet_change())),
    ) -> NetworkSpec {
        NetworkSpec {
            subnet: subnet.and_then(|it| it.applied_to(None).ok()).map(Box::new),
            name,
            encapsulation,
            mtu,
            vni: vni.and_then(Vni::new),
            resilience,
            detection,
            shape,
            pools,
            preferred_pool,
            is_encrypted,
            authentication,
            description: String::new(),
            gateway: None,
            tunnels,
        }
    }
}

prop_compose! {
    fn network_change()(
        mtu in option::of(any::<u16>()),
        resilience in option::of(resilience()),
        detection in option::of(detection()),
        shape in option::of(shape()),
        (is_encrypted, authentication) in (option::of(any::<bool>()), option::of(authentication())),
        (set_pools, remove_pools) in (attachments(), vec(name(), 0..3)),
        prefer_hosts in btree_map(name(), option::of(name()), 0..3),
        prefer_pool in option::of(option::of(name())),
        (tunnels, subnet) in (tunnels(), option::of(option::of(subnet_change()))),
    ) -> NetworkChange {
        NetworkChange {
            subnet,
            mtu,
            resilience,
            detection,
            shape,
            is_encrypted,
            authentication,
            set_pools,
            remove_pools,
            prefer_hosts,
            prefer_pool,
            description: None,
            gateway: None,
            tunnels,
        }
    }
}

fn operation() -> impl Strategy<Value = Operation> {
    prop_oneof![
        Just(Operation::OpenSession),
        name().prop_map(|name| Operation::AddPool { name }),
        name().prop_map(|pool| Operation::RemovePool { pool, force: false }),
        (name(), host_spec()).prop_map(|(pool, host)| Operation::AddHost { pool, host }),
        (host_ref(), host_change()).prop_map(|(host, change)| Operation::UpdateHost { host, change }),
        host_ref().prop_map(|host| Operation::EnableHost { host }),
        host_ref().prop_map(|host| Operation::DisableHost { host }),
        (host_ref(), any::<bool>()).prop_map(|(host, force)| Operation::RemoveHost { host, force }),
        network_spec().prop_map(Operation::CreateNetwork),
        (name(), network_change()).prop_map(|(network, change)| Operation::UpdateNetwork { network, change }),
        name().prop_map(|network| Operation::DeleteNetwork { network }),
        name().prop_map(|network| Operation::ReleaseNetwork { network }),
        (name(), host_ref()).prop_map(|(network, host)| Operation::MoveCenter { network, host }),
        (name(), name()).prop_map(|(network, pool)| Operation::MovePoolCenter { network, pool }),
        settings_change().prop_map(Operation::ChangeSettings),
    ]
}

fn host_change() -> impl Strategy<Value = HostChange> {
    let change = (option::of(any::<std::net::IpAddr>()), option::of(any::<u16>()))
        .prop_map(|(address, mtu)| TransportChange { address, mtu, outside: None });
    let ovsdb = host_spec().prop_map(|spec| spec.ovsdb);
    (option::of(ovsdb), btree_map(transport_name(), change, 0..3), vec(transport_name(), 0..3)).prop_map(
        |(ovsdb, set_transports, remove_transports)| HostChange {
            has_new_key: ovsdb.is_none(),
            ovsdb,
            set_transports,
            remove_transports,
        },
    )
}

fn request(operation: &Operation) -> v1::WriteRequest {
    v1::WriteRequest { request_id: None, operation: operation_to_proto(operation) }
}

/// Decodes and converts; an error must name a field.
fn take_in(bytes: &[u8]) -> Result<(), TestCaseError> {
    if let Ok(request) = v1::WriteRequest::decode(bytes)
        && let Err(error) = operation_from_request(&request)
    {
        prop_assert!(!error.field.is_empty() && !error.problem.is_empty(), "{error:?}");
    }
    Ok(())
}

proptest! {
    #[test]
    fn an_operation_survives_the_wire(operation in operation()) {
        let bytes = request(&operation).encode_to_vec();
        let received = v1::WriteRequest::decode(bytes.as_slice()).unwrap();
        prop_assert_eq!(operation_from_request(&received), Ok(operation));
    }

    #[test]
    fn bytes_of_all_sorts_convert_or_give_a_named_error(bytes in vec(any::<u8>(), 0..200)) {
        take_in(&bytes)?;
    }

    /// Every other message that comes from a client and is converted.
    #[test]
    fn bytes_of_other_requests_convert_or_give_a_named_error(bytes in vec(any::<u8>(), 0..200)) {
        if let Ok(access) = v1::XapiAccess::decode(bytes.as_slice()) {
            let _ = super::access_from_proto(Some(&access)).and_then(super::AccessRequest::whole);
        }
        if let Ok(request) = v1::ListAuditRequest::decode(bytes.as_slice()) {
            let (entries, dropped) = super::list_audit(&NetworkState::default(), &request);
            prop_assert_eq!((entries.len(), dropped), (0, 0));
        }
        if let Ok(request) = v1::ReportDeniedRequest::decode(bytes.as_slice())
            && let Err(error) = super::denied_from_proto(request)
        {
            prop_assert_eq!(error.field, "role");
        }
    }

    #[test]
    fn damaged_requests_convert_or_give_a_named_error(
        operation in operation(),
        damage in vec((any::<prop::sample::Index>(), any::<u8>()), 1..6),
    ) {
        let mut bytes = request(&operation).encode_to_vec();
        if !bytes.is_empty() {
            for (index, byte) in damage {
                let place = index.index(bytes.len());
                bytes[place] = byte;
            }
        }
        take_in(&bytes)?;
    }

    #[test]
    fn texts_and_numbers_of_all_sorts_convert_or_give_a_named_error(
        texts in vec(any::<String>(), 6), numbers in vec(any::<u32>(), 2), choice in any::<i32>(),
    ) {
        let transport = v1::Transport { address: texts[3].clone(), mtu: Some(numbers[0]), label: None, outside: None };
        let host = v1::AddHost {
            pool: texts[0].clone(),
            name: texts[1].clone(),
            ovsdb: texts[2].clone(),
            datapath: choice,
            transports: [(texts[4].clone(), transport)].into(),
        };
        let attachment = v1::PoolAttachment { transport: texts[3].clone(), preferred_host: Some(texts[4].clone()) };
        let network = v1::CreateNetwork {
subnet: None,
            name: texts[0].clone(),
            encapsulation: choice,
            mtu: Some(numbers[0]),
            vni: Some(numbers[1]),
            resilience: choice,
            pools: [(texts[2].clone(), attachment)].into(),
            preferred_pool: Some(texts[5].clone()),
            detection: choice,
            shape: choice,
            tunnels: choice,
            is_encrypted: choice < 0,
            authentication: choice, xapi_networks: [].into(), description: String::new(), gateway: None};
        for operation in [
            v1::write_request::Operation::AddHost(host),
            v1::write_request::Operation::CreateNetwork(network),
        ] {
            take_in(&v1::WriteRequest { request_id: None, operation: Some(operation) }.encode_to_vec())?;
        }
    }

    #[test]
    fn every_state_can_be_shown(operations in vec(operation(), 0..30)) {
        let mut state = NetworkState::default();
        let init = Operation::InitCluster { cluster: asterism_model::ClusterId(1), name: "c".parse().unwrap() };
        for operation in std::iter::once(init).chain(operations) {
            let reply = state.apply(&Command { caller: None, request: None, at: Timestamp(1), operation });
            if let Err(refusal) = receipt(1, reply) {
                let status = tonic::Status::from(crate::ApiError::from(refusal.clone()));
                let failure = crate::Failure::from_status(&status);
                prop_assert!(!failure.reason.is_empty(), "{refusal:?}");
            }
        }
        for shown in state.networks().values() {
            prop_assert_eq!(network(&state, shown).pools.len(), topology(&state, shown).stars.len());
        }
        for shown in state.events() {
            prop_assert!(!event(shown).kind.is_empty());
        }
        let all = list_hosts(&state, &v1::ListHostsRequest::default()).unwrap();
        prop_assert_eq!(all.len(), state.hosts().len());
    }
}

fn received(message: v1::write_request::Operation) -> Result<Operation, FieldError> {
    operation_from_request(&v1::WriteRequest { request_id: None, operation: Some(message) })
}

fn host_message() -> v1::AddHost {
    v1::AddHost {
        pool: "p1".into(),
        name: "a".into(),
        ovsdb: "tcp:10.10.1.1".into(),
        datapath: 0,
        transports: [(
            "storage".to_owned(),
            v1::Transport { address: "10.20.1.1".into(), mtu: None, label: None, outside: None },
        )]
        .into(),
    }
}

#[test]
fn omitted_values_have_defaults() {
    use v1::write_request::Operation as Message;
    let Ok(Operation::AddHost { host, .. }) = received(Message::AddHost(host_message())) else { panic!() };
    assert_eq!(host.datapath, Datapath::System);
    assert_eq!(host.transports[&"storage".parse().unwrap()].mtu, 1500);
    let network = v1::CreateNetwork { name: "blue".into(), ..Default::default() };
    let Ok(Operation::CreateNetwork(spec)) = received(Message::CreateNetwork(network)) else { panic!() };
    assert_eq!((spec.resilience, spec.detection), (Resilience::Dual, Detection::Normal));
}

#[test]
fn a_drain_keeps_its_extent() {
    for extent in [DrainExtent::Announced, DrainExtent::Standby, DrainExtent::All, DrainExtent::Cut] {
        let drain = Drain { host: HostId(7), extent };
        let message = super::topology::drain(&NetworkState::default(), drain);
        assert_eq!(message.extent().to_model(), Some(extent));
    }
}

#[test]
fn an_error_names_the_field_and_what_would_be_valid() {
    use v1::write_request::Operation as Message;
    let (mut large_mtu, mut short_address) = (host_message(), host_message());
    large_mtu.transports.get_mut("storage").unwrap().mtu = Some(70_000);
    short_address.transports.get_mut("storage").unwrap().address = "10.20.1".into();
    let preference = v1::Preference { name: Some("a b".into()) };
    let messages = [
        Message::AddHost(large_mtu),
        Message::AddHost(short_address),
        Message::AddHost(v1::AddHost { datapath: 9, ..host_message() }),
        Message::UpdateNetwork(v1::UpdateNetwork {
            network: "blue".into(),
            prefer_hosts: [("p1".to_owned(), preference)].into(),
            ..Default::default()
        }),
        Message::CreateNetwork(v1::CreateNetwork { name: "blue".into(), vni: Some(0), ..Default::default() }),
        Message::MoveCenter(v1::MoveCenter { network: "blue".into(), host: "a".into() }),
        Message::ChangeSettings(v1::ChangeSettings { mode: 7, ..Default::default() }),
        Message::ChangeSettings(v1::ChangeSettings { default_tunnels: 3, ..Default::default() }),
        Message::EnableHost(v1::EnableHost { host: "a".into() }),
    ];
    let errors = messages.map(|message| format!("{}\n", received(message).unwrap_err()));
    expect![[r#"
        add_host.transports["storage"].mtu: 70000 is out of range: expected at most 65535 bytes
        add_host.transports["storage"].address: `10.20.1` is not an IP address: expected IPv4 or IPv6
        add_host.datapath: 9 is not known: expected system, netdev
        update_network.prefer_hosts["p1"].name: `a b` is not a name: expected 1 to 63 of the letters a to z and A to Z, digits, `.`, `_` and `-`, beginning with a letter or digit
        create_network.vni: VNI 0 is out of range: expected 1 to 16777215
        move_center.host: `a` is not a host: expected POOL/HOST
        change_settings.mode: 7 is not known: expected active, read_only
        change_settings.default_tunnels: 3 is not known: expected own, shared
        enable_host.host: `a` is not a host: expected POOL/HOST
    "#]].assert_eq(&errors.concat());
}

#[test]
fn an_event_has_kind_fields_and_text() {
    let mut state = NetworkState::default();
    let init = Operation::InitCluster { cluster: asterism_model::ClusterId(1), name: "c".parse().unwrap() };
    let claim = Operation::ClaimEpoch { node: asterism_model::NodeId(2) };
    for operation in [init, claim] {
        state.apply(&Command { caller: None, request: None, at: Timestamp(5), operation });
    }
    let shown = event(state.events().back().unwrap());
    expect![[r#"
        Event {
            sequence: 2,
            at_ms: 5,
            kind: "epoch_claimed",
            fields: {
                "epoch": "1",
                "node": "2",
            },
            text: "controller 2 leads, epoch 1",
        }
    "#]]
    .assert_debug_eq(&shown);
}

#[test]
fn a_request_id_survives_the_wire() {
    let id = RequestId { session: SessionId(3), sequence: 4 };
    assert_eq!(request_id_from_proto(request_id_to_proto(id)), id);
}
