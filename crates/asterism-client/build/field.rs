//! One field of a generated view, as Rust code.

use protox::prost_reflect::{EnumDescriptor, FieldDescriptor, FileDescriptor, Kind};

const SCALARS: &[(Kind, &str)] = &[
    (Kind::Bool, "bool"),
    (Kind::Uint32, "u32"),
    (Kind::Uint64, "u64"),
    (Kind::Int64, "i64"),
    (Kind::Sint64, "i64"),
    (Kind::String, "String"),
];

pub struct Field {
    pub name: String,
    pub doc: String,
    /// An expression of `message`.
    pub value: String,
    /// Whether an empty value is left out.
    pub is_omitted: bool,
    pub is_flattened: bool,
    kind: String,
}

impl Field {
    pub fn of(source: &FieldDescriptor, is_time: bool, is_required: bool) -> Self {
        let (name, mut doc) = (source.name(), comment(&source.parent_file(), source.path()));
        let map = source.kind().as_message().filter(|_| source.is_map()).map(|it| it.map_entry_value_field());
        let element = map.as_ref().unwrap_or(source).kind();
        let (kind, convert) = if is_time {
            ("String".into(), "super::time".into())
        } else if let Kind::Message(message) = &element {
            (super::view_name(message.name()), "Into::into".into())
        } else if let Kind::Enum(choices) = &element {
            let words = words(choices);
            doc += &format!(
                " One of `{}` or `unknown`.",
                Vec::from_iter(words.iter().map(|(_, word)| &**word)).join("`, `")
            );
            ("String".into(), format!("super::words(&{words:?})"))
        } else {
            let scalar = SCALARS.iter().find(|(kind, _)| *kind == element);
            (scalar.unwrap_or_else(|| panic!("SCALARS lacks {element:?} for {name}")).1.into(), String::new())
        };
        let (kind, value) = if source.is_map() {
            let value = format!(
                "message.{name}.into_iter().map(|(key, it)| (key.to_string(), {convert}(it))).collect()"
            );
            (format!("std::collections::BTreeMap<String, {kind}>"), value)
        } else if source.is_list() {
            (format!("Vec<{kind}>"), format!("message.{name}.into_iter().map({convert}).collect()"))
        } else if is_required {
            (kind, format!("message.{name}.unwrap_or_default().into()"))
        } else if source.supports_presence() {
            (format!("Option<{kind}>"), format!("message.{name}.map({convert})"))
        } else {
            (kind, format!("{convert}(message.{name})"))
        };
        let value = if convert.is_empty() && !source.is_map() { format!("message.{name}") } else { value };
        let name = name.strip_suffix("_ms").filter(|_| is_time).unwrap_or(name).into();
        Self { name, doc, value, is_omitted: false, is_flattened: false, kind }
    }

    pub fn computed(name: &str, kind: &str, doc: &str) -> Self {
        let value = format!("Self::{name}(&message)");
        Self {
            name: name.into(),
            doc: doc.into(),
            value,
            is_omitted: false,
            is_flattened: false,
            kind: kind.into(),
        }
    }

    pub fn declaration(&self) -> String {
        let Self { name, doc, kind, .. } = self;
        let doc = if self.is_omitted {
            doc.clone()
        } else {
            doc.replace("absent", "null").replace("Absent", "Null")
        };
        let mut code = if doc.is_empty() { String::new() } else { format!("#[doc = {:?}]\n", doc.trim()) };
        if self.is_omitted {
            let test = if kind.starts_with("Option") { "is_none" } else { "is_empty" };
            code += &format!("#[serde(skip_serializing_if = \"<{kind}>::{test}\")]\n");
        } else if self.is_flattened {
            code += "#[serde(flatten)]\n";
        }
        code + &format!("pub {name}: {kind},\n")
    }
}

/// The comment above a declaration, as one line.
pub fn comment(file: &FileDescriptor, path: &[i32]) -> String {
    let mut locations = file.file_descriptor_proto().source_code_info.iter().flat_map(|it| &it.location);
    let text = locations.find(|it| it.path == path).map_or("", |it| it.leading_comments());
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// `LANE_PHASE_WRITING` of `LanePhase` is `writing`.
fn words(choices: &EnumDescriptor) -> Vec<(i32, String)> {
    let prefix = choices.name().len() + choices.name().matches(char::is_uppercase).count();
    let words = choices.values().map(|value| (value.number(), value.name()[prefix..].to_ascii_lowercase()));
    words.filter(|(_, word)| word != "unspecified" && word != "unknown").collect()
}
