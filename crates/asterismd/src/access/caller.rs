//! The caller of a request. The gate attaches it, and a forwarding node sends it in a header.

use asterism_api::ApiError;
use asterism_model::Caller;
use tonic::{
    Request,
    codegen::http::HeaderMap,
    metadata::{MetadataMap, MetadataValue},
};

/// The header with the caller in JSON. It is trusted only from nodes.
const HEADER: &str = "asterism-caller-bin";

/// The caller that the gate has identified. Every change needs one.
///
/// # Errors
/// `NotPermitted`: it is a node's own call.
pub fn of<T>(request: &Request<T>) -> Result<Caller, ApiError> {
    let caller = request.extensions().get::<Caller>().cloned();
    caller.ok_or_else(|| ApiError::NotPermitted("a node can't request changes on its own behalf".to_owned()))
}

/// Names the caller in a request to another controller.
pub fn attach(metadata: &mut MetadataMap, caller: &Caller) {
    let text = serde_json::to_vec(caller).expect("a caller is serializable");
    metadata.insert_bin(HEADER, MetadataValue::from_bytes(&text));
}

/// The caller that a forwarding node names.
///
/// # Errors
/// The header can't be parsed, for example because the node runs a newer version.
pub fn from_headers(headers: &HeaderMap) -> Result<Option<Caller>, ApiError> {
    let Some(value) = headers.get(HEADER) else { return Ok(None) };
    let metadata = MetadataMap::from_headers([(HEADER_NAME, value.clone())].into_iter().collect());
    let bytes = metadata.get_bin(HEADER).and_then(|value| value.to_bytes().ok());
    let caller = bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok());
    match caller {
        Some(caller) => Ok(Some(caller)),
        None => Err(ApiError::NotPermitted("the caller of the forwarded request can't be read".to_owned())),
    }
}

/// [`HEADER`] as an HTTP header name.
const HEADER_NAME: tonic::codegen::http::HeaderName = tonic::codegen::http::HeaderName::from_static(HEADER);

#[cfg(test)]
mod tests {
    use asterism_model::AccessRole;

    use super::*;

    #[test]
    fn a_caller_survives_the_way_through_a_node() {
        let caller = Caller { name: "älice".into(), role: AccessRole::Operator, from: "fd00::1".into() };
        let mut metadata = MetadataMap::new();
        attach(&mut metadata, &caller);
        assert_eq!(from_headers(&metadata.clone().into_headers()).unwrap(), Some(caller));
        assert_eq!(from_headers(&HeaderMap::new()).unwrap(), None);
    }

    #[test]
    fn an_invalid_caller_is_refused_and_not_ignored() {
        for text in ["", "!", "e30", "bm9uZQ=="] {
            let headers = [(HEADER_NAME, text.parse().unwrap())].into_iter().collect();
            assert!(matches!(from_headers(&headers), Err(ApiError::NotPermitted(_))), "{text}");
        }
    }
}
