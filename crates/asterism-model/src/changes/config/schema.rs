//! JSON Schemas for the checked values in a configuration.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use crate::{
    base::{
        endpoint::OvsdbEndpoint,
        name::{Name, TransportName},
    },
    state::{
        networks::network::Vni,
        pools::xapi::{CertificateFingerprint, XapiAddress},
    },
};

/// The regular expression of a [`Name`].
pub const NAME_PATTERN: &str = "[A-Za-z0-9][A-Za-z0-9._-]{0,62}";

macro_rules! written_as {
    ($schema:tt: $($checked:ty),*) => {$(
        impl JsonSchema for $checked {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($checked).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        }
    )*};
}

written_as!({"type": "string"}: CertificateFingerprint, XapiAddress);
written_as!({"type": "string", "pattern": "^(tcp|ssl|unix):."}: OvsdbEndpoint);
written_as!({"type": "string", "pattern": format!("^{NAME_PATTERN}$")}: Name, TransportName);
written_as!({"type": "integer", "format": "uint32", "minimum": Vni::MIN, "maximum": Vni::MAX}: Vni);
