use asterism_model::hex::*;

#[test]
fn only_pairs_of_digits_are_decoded() {
    assert_eq!(encode(&[0, 0xab]), "00ab");
    assert_eq!(decode("00aB"), Some(vec![0, 0xab]));
    for bad in ["0", "+1", "0g", "aéa"] {
        assert_eq!(decode(bad), None, "{bad}");
    }
}
