//! Encodes and decodes XAPI's JSON-RPC 2.0, including the one error that uses the 1.0 format.
//!
//! XAPI answers a request with a character that XML forbids in the 1.0 format, with id 0. Responses are
//! therefore matched to requests by their HTTP exchange, and the id is only a check.

use std::borrow::Cow;

use bytes::Bytes;
use serde_json::{Map, Value, json};

use crate::failure::{XapiFailure, sanitized};

/// Why a response is not a valid XAPI response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    #[error("expected JSON, found `{0}`")]
    NotJson(String),
    #[error("expected a JSON-RPC answer with `result` or `error`")]
    NotAnAnswer,
    #[error("expected the answer to request {expected}, found id {found}")]
    WrongId { expected: u64, found: String },
    #[error("expected {expected} from {method}")]
    Result { method: &'static str, expected: &'static str },
}

/// Encodes a request body.
pub fn encode(method: &str, params: &[Value], id: u64) -> Bytes {
    let request = json!({ "jsonrpc": "2.0", "method": method, "params": params, "id": id });
    Bytes::from(request.to_string())
}

/// Decodes the response to request `id`: a result, or XAPI's error.
pub fn decode(body: &[u8], id: u64) -> Result<Result<Value, XapiFailure>, Malformed> {
    let answer: Value = serde_json::from_str(&standard_json(body))
        .map_err(|_| Malformed::NotJson(sanitized(&String::from_utf8_lossy(&body[..body.len().min(60)]))))?;
    let Value::Object(mut answer) = answer else { return Err(Malformed::NotAnAnswer) };
    let is_current = answer.get("jsonrpc").is_some_and(|version| version == "2.0");
    match answer.remove("error") {
        Some(Value::Object(error)) => {
            check_id(&answer, id)?;
            Ok(Err(failure_2(error)?))
        }
        // The id is 0 where the request could not be read.
        Some(Value::Array(error)) => Ok(Err(failure_1(error)?)),
        None | Some(Value::Null) => {
            let result = answer.remove("result").ok_or(Malformed::NotAnAnswer)?;
            if !is_current {
                return Err(Malformed::NotAnAnswer);
            }
            check_id(&answer, id)?;
            Ok(Ok(result))
        }
        Some(Value::Bool(_) | Value::Number(_) | Value::String(_)) => Err(Malformed::NotAnAnswer),
    }
}

/// One answer has the records of many objects, so a value that JSON lacks must not spoil it. XAPI writes a
/// float without a value as `NaN` or `Infinity`, which becomes null. A byte that is no UTF-8 becomes U+FFFD.
fn standard_json(body: &[u8]) -> Cow<'_, str> {
    const FLOATS: [&str; 3] = ["-Infinity", "Infinity", "NaN"];
    let text = String::from_utf8_lossy(body);
    if !FLOATS[1..].iter().any(|float| text.contains(float)) {
        return text;
    }
    let (mut standard, mut rest) = (String::with_capacity(text.len()), &*text);
    let (mut is_quoted, mut is_escaped) = (false, false);
    while let Some(next) = rest.chars().next() {
        if !is_quoted && let Some(after) = FLOATS.iter().find_map(|float| rest.strip_prefix(float)) {
            standard.push_str("null");
            rest = after;
            continue;
        }
        is_quoted ^= next == '"' && !is_escaped;
        is_escaped = next == '\\' && !is_escaped;
        standard.push(next);
        rest = &rest[next.len_utf8()..];
    }
    standard.into()
}

fn check_id(answer: &Map<String, Value>, expected: u64) -> Result<(), Malformed> {
    match answer.get("id") {
        Some(id) if id.as_u64() == Some(expected) => Ok(()),
        found => {
            let found = found.map_or_else(|| "none".to_owned(), |id| sanitized(&id.to_string()));
            Err(Malformed::WrongId { expected, found })
        }
    }
}

/// `{"code":1,"message":CODE,"data":[..]}`
fn failure_2(mut error: Map<String, Value>) -> Result<XapiFailure, Malformed> {
    let Some(Value::String(code)) = error.remove("message") else { return Err(Malformed::NotAnAnswer) };
    let params = match error.remove("data") {
        Some(Value::Array(params)) => params.into_iter().map(text).collect(),
        Some(Value::Null) | None => Vec::new(),
        Some(other) => vec![text(other)],
    };
    Ok(XapiFailure { code, params })
}

/// `[CODE, ..]`
fn failure_1(error: Vec<Value>) -> Result<XapiFailure, Malformed> {
    let mut words = error.into_iter().map(text);
    let code = words.next().ok_or(Malformed::NotAnAnswer)?;
    Ok(XapiFailure { code, params: words.collect() })
}

fn text(value: Value) -> String {
    if let Value::String(text) = value { text } else { value.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(code: &str, params: &[&str]) -> XapiFailure {
        XapiFailure { code: code.to_owned(), params: params.iter().map(|&param| param.to_owned()).collect() }
    }

    #[test]
    fn results_and_failures_are_distinguished() {
        let result = br#"{"jsonrpc":"2.0","result":"OpaqueRef:1","id":7}"#;
        assert_eq!(decode(result, 7), Ok(Ok(json!("OpaqueRef:1"))));
        let refused =
            br#"{"jsonrpc":"2.0","error":{"code":1,"message":"HOST_IS_SLAVE","data":["10.0.0.11"]},"id":7}"#;
        assert_eq!(decode(refused, 7), Ok(Err(failure("HOST_IS_SLAVE", &["10.0.0.11"]))));
    }

    #[test]
    fn the_error_of_an_unreadable_string_has_another_form_and_id() {
        let body =
            br#"{"result":null,"error":["INVALID_VALUE","Invalid UTF-8 string in parameter","S(x)"],"id":0}"#;
        let expected = failure("INVALID_VALUE", &["Invalid UTF-8 string in parameter", "S(x)"]);
        assert_eq!(decode(body, 7), Ok(Err(expected)));
    }

    #[test]
    fn a_value_that_json_lacks_harms_only_its_field() {
        let body = b"{\"jsonrpc\":\"2.0\",\"id\":7,\"result\":[NaN,-Infinity,\"\\\"NaN\\\\\",Infinity,\"a\xffb\",1.5]}";
        assert_eq!(decode(body, 7), Ok(Ok(json!([null, null, "\"NaN\\", null, "a\u{fffd}b", 1.5]))));
    }

    /// Any crate of the workspace could turn on the features of serde_json that reserve these keys.
    #[test]
    fn no_key_has_a_meaning() {
        for key in ["$serde_json::private::RawValue", "$serde_json::private::Number"] {
            let result = json!({ "other_config": { key: "text" } });
            let body = json!({ "jsonrpc": "2.0", "id": 7, "result": result }).to_string();
            assert_eq!(decode(body.as_bytes(), 7), Ok(Ok(result)));
        }
    }

    #[test]
    fn malformed_answers_are_rejected() {
        let deep = format!("{}{}", "[".repeat(100_000), "]".repeat(100_000));
        for body in [
            "",
            "<html>",
            "[]",
            "null",
            "{}",
            "7",
            r#"{"jsonrpc":"2.0","id":7}"#,
            r#"{"jsonrpc":"2.0","result":1,"id":8}"#,
            r#"{"jsonrpc":"2.0","result":1}"#,
            r#"{"result":1,"error":null,"id":7}"#,
            r#"{"jsonrpc":"2.0","error":{"code":1},"id":7}"#,
            r#"{"jsonrpc":"2.0","error":{"code":1,"message":"X","data":[]},"id":6}"#,
            r#"{"error":[],"id":0}"#,
            r#"{"error":"X","id":7}"#,
            &deep,
        ] {
            assert!(decode(body.as_bytes(), 7).is_err(), "{}", sanitized(body));
        }
        assert!(decode(&[0xff, 0xfe, 0x00], 7).is_err());
    }
}
