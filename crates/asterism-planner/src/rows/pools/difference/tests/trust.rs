//! Which CA a pool's hosts trust, and when it is replaced.

use asterism_model::CertificateFingerprint;

use super::*;

const OURS: CertificateFingerprint = CertificateFingerprint([0xab; 32]);
const OTHER: CertificateFingerprint = CertificateFingerprint([0xcd; 32]);

impl Fixture {
    /// A pool that carries a network, and trusts another CA than ours.
    fn distrusting(script: &str) -> Self {
        let mut fixture = Self::settled(&format!("\nlevel 3{CARRYING}{script}"));
        fixture.pool.shows.authority = ObservedAuthority::Other;
        fixture.pool.shows.own_authority = Some(OURS);
        fixture.pool.shows.installed_authority = Some(OTHER);
        fixture
    }
}

#[test]
fn a_ca_that_was_never_ours_is_left_alone() {
    let found = Fixture::distrusting("").difference();
    assert_eq!((found.calls, found.obstacles), (Vec::new(), vec![Obstacle::OtherAuthority]));
}

#[test]
fn a_ca_that_took_the_place_of_ours_is_replaced_once_that_is_noted() {
    let noted = Fixture::distrusting("\nreport x1 trusts=ab").difference();
    assert_eq!(noted, PoolDifference::default());
    Fixture::distrusting("\nreport x1 trusts=ab\nreport x1 trusts-other=cd").check(expect![[r#"
        replace sdn-controller-ca.pem
        1 calls in all
    "#]]);
}

#[test]
fn a_ca_that_is_replaced_again_and_again_is_left_alone() {
    let again = "\nreport x1 trusts=ab\nreport x1 trusts-other=cd".repeat(4);
    let found = Fixture::distrusting(&again).difference();
    assert_eq!((found.calls, found.obstacles), (Vec::new(), vec![Obstacle::Contested]));
}

/// As when all networks of Xen Orchestra were released again.
#[test]
fn a_pool_without_a_network_may_trust_another_ca() {
    let gone = "\nreport x1 trusts=ab\nreport x1 trusts-other=cd\ndelete n";
    let mut fixture = Fixture::distrusting(gone);
    fixture.pool.shows.networks.clear();
    assert_eq!(fixture.difference(), PoolDifference::default());
}

/// XAPI takes the old one from some hosts, and then stops.
#[test]
fn no_ca_is_replaced_while_a_host_is_down() {
    let mut fixture = Fixture::distrusting("\nreport x1 trusts=ab\nreport x1 trusts-other=cd");
    fixture.pool.shows.hosts.get_mut(&XapiUuid(2)).unwrap().is_live = false;
    let found = fixture.difference();
    assert_eq!(found.obstacles, [Obstacle::AuthorityKept { down: vec![XapiUuid(2)] }]);
    assert_eq!(found.calls, []);
}

#[test]
fn the_clusters_former_ca_is_replaced() {
    let fixture = Fixture::distrusting("\nreport x1 trusts=cd");
    assert_eq!(fixture.difference().calls, [PoolCall::ReplaceAuthority]);
    // The same for a pool that reports names only.
    let mut fixture = Fixture::distrusting("\nreport x1 trusts=cd");
    fixture.pool.shows.authority = ObservedAuthority::Installed;
    fixture.pool.shows.installed_authority = None;
    assert_eq!(fixture.difference().calls, [PoolCall::ReplaceAuthority]);
}
