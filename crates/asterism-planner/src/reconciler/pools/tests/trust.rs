//! Tests pools whose hosts no longer trust the cluster's CA, or whose XAPI refuses its account.

use asterism_model::{CertificateFingerprint, ObservedAuthority};

use super::*;

const OURS: CertificateFingerprint = CertificateFingerprint([0xab; 32]);
const OTHER: CertificateFingerprint = CertificateFingerprint([0xcd; 32]);

impl Fixture {
    /// Makes the pool's hosts trust another CA, and carries out the reconciler's response.
    fn replace_authority(&mut self) {
        self.pool.shows.authority = ObservedAuthority::Other;
        self.pool.shows.installed_authority = Some(OTHER);
        self.pool.shows.picture += 1;
        self.settle();
    }

    fn events(&self) -> Vec<String> {
        let events = self.state.events().iter().map(|event| event.kind.to_string());
        events.filter(|event| event.starts_with("pool x1: ")).collect()
    }
}

/// As Xen Orchestra's plugin does at each start, with `override-certs`.
#[test]
fn a_replaced_ca_is_restored_a_limited_number_of_times() {
    let mut fixture = Fixture::of(&format!("\nlevel 3{CARRYING}"));
    fixture.pool.shows.own_authority = Some(OURS);
    fixture.settle();
    assert_eq!(
        fixture.events(),
        [format!("pool x1: its hosts trust the cluster's CA, with fingerprint {OURS}")]
    );
    for _ in 0..3 {
        fixture.replace_authority();
        assert_eq!(fixture.pool.shows.authority, ObservedAuthority::Installed);
    }
    fixture.replace_authority();
    assert_eq!(fixture.pool.shows.authority, ObservedAuthority::Other);
    assert_eq!(fixture.lane().obstacles, [Obstacle::Contested]);
    assert_eq!(fixture.events().len(), 1 + 3 * 2 + 1);

    // The next leader does not start over.
    let mut next = Fixture::of(&format!("\nlevel 3{CARRYING}"));
    let state = Arc::new(fixture.state.clone());
    next.state = fixture.state;
    next.reconciler = Reconciler::new(
        Settings::default(),
        state.cluster().unwrap().id,
        state.epoch(),
        Arc::clone(&state),
        next.now,
    );
    next.pool = fixture.pool;
    next.drain();
    next.settle();
    assert_eq!(next.pool.shows.authority, ObservedAuthority::Other);
    // The other CA has been removed.
    next.pool.shows.authority = ObservedAuthority::Absent;
    next.pool.shows.picture += 1;
    next.settle();
    assert_eq!(
        next.pool.shows.authority,
        ObservedAuthority::Absent,
        "who took it may be about to install another"
    );
    next.wait(timing::CA_REPLACEMENT);
    next.settle();
    assert_eq!(next.pool.shows.authority, ObservedAuthority::Installed);
}

#[test]
fn a_refused_account_is_on_record_until_it_is_accepted_or_changed() {
    let mut fixture = Fixture::of(&format!("\nlevel 3{CARRYING}"));
    let refused_at = |fixture: &Fixture| fixture.state.pools()[&POOL].xapi().unwrap().refused_at;
    fixture.handle(Event::PoolRefusesAccount { pool: POOL });
    assert!(refused_at(&fixture).is_some());
    fixture.settle();
    assert_eq!(refused_at(&fixture), None);
    assert_eq!(fixture.events().len(), 2);
    fixture.actions();
    fixture.handle(Event::PoolRefusesAccount { pool: POOL });
    fixture.handle(Event::PoolLost { pool: POOL, why: "refused".into() });
    assert_eq!(fixture.actions(), Vec::<String>::new());
    // An operator's check has logged in.
    fixture.ask("report x1 accepts");
    assert_eq!(fixture.actions(), ["disconnect p1", "connect p1"]);
    fixture.handle(Event::PoolRefusesAccount { pool: POOL });
    fixture.ask("access x1 address=10.0.0.2 pin=ad");
    assert_eq!(refused_at(&fixture), None);
    assert_eq!(fixture.actions(), ["disconnect p1", "connect p1"]);
}
