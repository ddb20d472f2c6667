use asterism_model::ovs_version::*;

#[test]
fn versions_are_compared_as_numbers() {
    let version = |text: &str| text.parse::<OvsVersion>();
    assert_eq!(version("2.17.7"), Ok(OvsVersion(2, 17)));
    assert_eq!(version("3.1.0-2+deb12u1"), Ok(OvsVersion(3, 1)));
    assert!(version("2.5.3").unwrap() < version("2.13.0").unwrap());
    assert_eq!(version("3"), Ok(OvsVersion(3, 0)));
    for text in ["", "git", "v2.13"] {
        assert_eq!(version(text), Err(()), "{text}");
    }
}

#[test]
fn old_versions_are_reported_with_their_missing_features() {
    assert_eq!(OvsVersion(2, 13).shortcomings(), None);
    assert_eq!(OvsVersion(2, 12).shortcomings().unwrap(), "older than 2.13: not tested");
    let oldest = OvsVersion(2, 5).shortcomings().unwrap();
    let missing = ["no meshes", "no encrypted networks", "no GRE over IPv6", "not tested"];
    assert!(missing.iter().all(|what| oldest.contains(what)), "{oldest}");
}
