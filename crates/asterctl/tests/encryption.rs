//! Encrypted networks: creation, key rotation and refusals.

use asterism_model::{FeatureLevel, Operation};

use crate::setup::Setup;

#[tokio::test(flavor = "multi_thread")]
async fn a_network_is_encrypted_and_its_keys_are_rotated() {
    let setup = Setup::new(1).await;
    setup.cluster.apply(Operation::RaiseLevel { level: FeatureLevel::HIGHEST });
    for words in [
        "pool add p1 --wait committed",
        "host add p1/a --ovsdb tcp:10.0.0.1 --transport vm=10.0.0.1 --wait committed",
        "host add p1/b --ovsdb tcp:10.0.0.2 --transport vm=10.0.0.2 --wait committed",
        "network rotate-keys --wait committed",
        "network create blue --pool p1:vm --encrypted --wait committed",
    ] {
        let output = setup.run(words).await;
        assert!(output.status.success(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
    }
    let shown = String::from_utf8(setup.run("network show blue").await.stdout).unwrap();
    assert!(shown.contains("yes, by IPsec") && shown.contains("1413 bytes"), "{shown}");
    let host = String::from_utf8(setup.run("host show p1/a").await.stdout).unwrap();
    assert!(host.contains("no active IPsec guard"), "{host}");
    let plain = setup.run("network update blue --encrypted off --mtu 1450 --wait committed").await;
    assert!(plain.status.success(), "{}", String::from_utf8_lossy(&plain.stderr));
    let refused = setup.run("network update blue --encrypted on --wait committed").await;
    let why = String::from_utf8(refused.stderr).unwrap();
    assert!(!refused.status.success() && why.contains("87 bytes of vxlan and IPsec leaves 1413"), "{why}");
}
