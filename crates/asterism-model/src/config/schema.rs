//! JSON Schemas for the checked values in a configuration.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};

use crate::{CertificateFingerprint, Name, OvsdbEndpoint, TransportName, Vni, XapiAddress};

macro_rules! written_as {
    ($plain:ty: $($checked:ty),*) => {$(
        impl JsonSchema for $checked {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($checked).into()
            }

            fn json_schema(generator: &mut SchemaGenerator) -> Schema {
                <$plain>::json_schema(generator)
            }
        }
    )*};
}

written_as!(String: CertificateFingerprint, Name, OvsdbEndpoint, TransportName, XapiAddress);
written_as!(u32: Vni);
