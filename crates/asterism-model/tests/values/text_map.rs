use asterism_model::TextMap;

#[test]
fn it_is_stored_as_an_ordered_map_and_no_text_adds_a_pair() {
    let mut map = TextMap::from_iter([("b", "1"), ("", ""), ("a", "é\0key\0x")]);
    map.insert("b", "2");
    assert_eq!((map.get("b"), map.get("key")), (Some("2"), None));
    let json = serde_json::to_string(&map).unwrap();
    assert_eq!(json, "{\"\":\"\",\"a\":\"é\u{fffd}key\u{fffd}x\",\"b\":\"2\"}");
    assert_eq!(serde_json::from_str::<TextMap>(&json).unwrap(), map);
}
