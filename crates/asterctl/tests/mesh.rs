//! Meshes and conversions. The tests play the planner's part.

use asterism_model::{FeatureLevel, NetworkId, Operation, Reply, TopologyPlan, Vni, Wiring};
use serde_json::{Value, json};

use crate::{moves::lab, setup::Setup};

/// Checks the exit code, and returns stdout and stderr.
async fn run(setup: &Setup, words: &str, code: i32) -> String {
    let output = setup.run(words).await;
    assert_eq!(output.status.code(), Some(code), "{words}: {output:?}");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn plan(setup: &Setup, wiring: Wiring, temporary_vni: Option<Vni>) {
    let changes =
        [(NetworkId(1), TopologyPlan { wiring, temporary_vni, ..TopologyPlan::empty(Vni::MIN) })].into();
    let based_on = setup.cluster.state().revision();
    let reply = setup.cluster.apply(Operation::AdoptTopology { epoch: 1, based_on, changes });
    assert!(matches!(reply, Reply::Applied { .. }), "{reply:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mesh_is_not_requested_from_a_cluster_that_may_ignore_the_shape() {
    let setup = lab().await;
    for words in ["network create red --pool p1:storage --shape mesh", "network update blue --shape mesh"] {
        assert!(run(&setup, words, 3).await.contains("--shape mesh needs feature level 3"));
    }
    run(&setup, "network create red --pool p1:storage --shape stars --wait committed", 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_update_waits_in_every_stage_of_a_conversion() {
    let setup = lab().await;
    setup.cluster.apply(Operation::RaiseLevel { level: FeatureLevel::HIGHEST });
    for (wiring, vni, stage, in_use) in [
        (Wiring::Stars, None, "pending", "stars"),
        (Wiring::Probing, None, "probing", "stars"),
        (Wiring::Mesh, Some(Vni::MAX), "switched", "mesh"),
    ] {
        plan(&setup, wiring, vni);
        run(&setup, "network update blue --shape mesh --wait-timeout 500ms", 8).await;
        for words in ["network show blue -o json", "topology blue -o json"] {
            let shown: Value = serde_json::from_str(&run(&setup, words, 0).await).unwrap();
            let fields = ["stage", "shape_in_use", "temporary_vni"].map(|name| &shown["conversion"][name]);
            assert_eq!(json!([shown["shape"], fields]), json!(["mesh", [stage, in_use, vni]]));
        }
    }
    plan(&setup, Wiring::Mesh, None);
    run(&setup, "network update blue --shape mesh", 0).await;
    let shown = run(&setup, "network show blue", 0).await;
    assert!(shown.contains("dual (not used in a mesh)") && !shown.contains("root"), "{shown}");
    assert!(run(&setup, "network move-center blue --to p1/b", 3).await.contains("no centers"));
}
