//! Values in the notation of XML-RPC, which XAPI also uses for the result of a task in JSON-RPC.

use crate::value::Value;

/// A value as `<value>..</value>`.
pub(crate) fn value(value: &Value) -> String {
    format!("<value>{}</value>", inner(value))
}

fn inner(content: &Value) -> String {
    match content {
        Value::Null => "<nil/>".to_owned(),
        Value::Bool(flag) => format!("<boolean>{}</boolean>", u8::from(*flag)),
        Value::Int(number) => number.to_string(),
        Value::Int32(number) => format!("<i4>{number}</i4>"),
        Value::Float(number) => format!("<double>{number}</double>"),
        Value::Text(text) => escape(text),
        Value::Date(text) => format!("<dateTime.iso8601>{text}</dateTime.iso8601>"),
        Value::Set(members) => {
            let members: String = members.iter().map(value).collect();
            format!("<array><data>{members}</data></array>")
        }
        Value::Map(entries) => {
            let member = |(key, content): &(String, Value)| {
                format!("<member><name>{}</name>{}</member>", escape(key), value(content))
            };
            let members: String = entries.iter().map(member).collect();
            format!("<struct>{members}</struct>")
        }
    }
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_written_as_xapi_writes_them() {
        let all = Value::Set(vec![
            Value::Int(1500),
            Value::Int32(3),
            Value::Float(0.5),
            Value::Bool(false),
            Value::text("<"),
            Value::Date("20260101T00:00:00Z".to_owned()),
            Value::Map(vec![]),
        ]);
        assert_eq!(
            value(&all),
            "<value><array><data><value>1500</value><value><i4>3</i4></value><value><double>0.5</double></value>\
             <value><boolean>0</boolean></value><value>&lt;</value>\
             <value><dateTime.iso8601>20260101T00:00:00Z</dateTime.iso8601></value>\
             <value><struct></struct></value></data></array></value>"
        );
    }
}
