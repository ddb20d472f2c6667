//! Forecasts as text and JSON.

use asterism_api::v1;
use expect_test::expect;
use serde_json::json;

use super::{check_item, json_of};
use crate::{output::Format, view::forecast::ForecastView};

fn pair(one: &str, other: &str) -> v1::HostPair {
    v1::HostPair { one: one.into(), other: other.into() }
}

fn root_dies() -> ForecastView {
    let succession = |subject: v1::planned_choice::Subject, from: &str, to: Option<&str>| v1::Succession {
        subject: subject.into(),
        pool: Some("p1".into()),
        from: Some(from.into()),
        to: to.map(ToOwned::to_owned),
        remedy: v1::Remedy::Election.into(),
    };
    let network = v1::NetworkForecast {
        network: "blue".into(),
        killed: vec!["p1/a".into()],
        successions: vec![
            succession(v1::planned_choice::Subject::StarCenter, "p1/a", Some("p1/b")),
            succession(v1::planned_choice::Subject::Standby, "p1/b", None),
        ],
        interruptions: vec![
            v1::Interruption {
                pairs: 9,
                examples: vec![
                    pair("p1/b", "p2/a"),
                    pair("p1/b", "p2/b"),
                    pair("p1/c", "p2/a"),
                    pair("p1/c", "p2/b"),
                ],
                heals_within_ms: Some(400),
                remedy: v1::Remedy::DataPlane.into(),
            },
            v1::Interruption {
                pairs: 2,
                examples: vec![pair("p1/b", "p3/a"), pair("p1/c", "p3/a")],
                heals_within_ms: Some(2000),
                remedy: v1::Remedy::Election.into(),
            },
        ],
        cut: Some(v1::Interruption { pairs: 1, examples: vec![pair("p1/b", "p3/c")], ..Default::default() }),
        pairs: 36,
        same_as: None,
        gateway: None,
    };
    let safe = v1::NetworkForecast { network: "green".into(), pairs: 3, ..Default::default() };
    let controllers =
        v1::ControllersForecast { voters: 3, voters_left: 1, has_quorum: false, ..Default::default() };
    ForecastView::from(v1::Forecast {
        networks: vec![network, safe],
        untouched: 4,
        controllers: Some(controllers),
        ..Default::default()
    })
}

#[test]
fn a_forecast() {
    check_item(
        Format::Table,
        &root_dies(),
        expect![[r#"
            blue:
              killed: p1/a
              ROLE               FROM  TO    HOW
              star-center of p1  p1/a  p1/b  by an election
              standby of p1      p1/b  -     by an election
              interrupted for at most 400 ms, restored by the switches alone: 9 of 36 pairs (p1/b - p2/a, p1/b - p2/b, p1/c - p2/a, ..)
              interrupted for at most 2000 ms, restored by an election: 2 of 36 pairs (p1/b - p3/a, p1/c - p3/a)
              permanently disconnected: 1 of 36 pairs (p1/b - p3/c)
            green:
              no pair of live hosts loses a frame
            4 networks stay as they are
            controllers: 1 of 3 voters left, no quorum: nothing can be changed, and failed centers are not replaced; networks keep working, with failover by the switches alone
        "#]],
    );
    let json = json_of(&root_dies());
    assert_eq!(json["networks"][0]["interruptions"][0]["remedy"], "data_plane");
    assert_eq!(
        json["networks"][0]["cut"],
        json!({"pairs": 1, "examples": [["p1/b", "p3/c"]], "heals_within_ms": null, "remedy": null})
    );
    assert_eq!(json["networks"][1]["cut"], json!(null));
}

#[test]
fn nothing_happens() {
    let controllers =
        v1::ControllersForecast { voters: 3, voters_left: 3, has_quorum: true, ..Default::default() };
    let nothing = ForecastView::from(v1::Forecast {
        untouched: 4,
        controllers: Some(controllers),
        ..Default::default()
    });
    check_item(
        Format::Table,
        &nothing,
        expect![[r#"
        no network changes
    "#]],
    );
}
