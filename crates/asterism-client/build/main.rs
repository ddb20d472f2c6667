//! Generates the [`views`] from the `.proto` files: a struct and a `From` for each.
//!
//! A view has the fields of its message, in their order and with their comments. Enums become words, and
//! messages become their views, which the module must import.

#![allow(clippy::print_stdout)]

mod field;
mod views;

use std::{collections::BTreeMap, env, error::Error, fs, path::Path};

use protox::prost_reflect::MessageDescriptor;

use self::{
    field::{Field, comment},
    views::{Rule, VIEWS},
};

const PROTO: &str = "../asterism-api/proto";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={PROTO}");
    let mut compiler = protox::Compiler::new([PROTO])?;
    let pool =
        compiler.include_source_info(true).open_file("asterism/admin/v1/admin.proto")?.descriptor_pool();
    let mut modules = BTreeMap::<_, String>::new();
    for (module, name, rules) in VIEWS {
        let message = pool.get_message_by_name(&format!("asterism.admin.v1.{name}"));
        *modules.entry(module).or_default() += &view(&message.ok_or(format!("no message {name}"))?, rules);
    }
    for (module, code) in modules {
        fs::write(Path::new(&env::var("OUT_DIR")?).join(format!("{module}.rs")), code)?;
    }
    Ok(())
}

fn view_name(message: &str) -> String {
    match VIEWS.iter().find(|(_, name, _)| *name == message) {
        Some((_, _, [Rule::Named(name), ..])) => (*name).into(),
        _ => format!("{message}View"),
    }
}

fn view(message: &MessageDescriptor, rules: &[Rule]) -> String {
    let mut fields = fields(message, rules);
    let mut declarations: String = fields.iter().map(Field::declaration).collect();
    // Computed fields borrow the message, so they come before others take it apart.
    fields.sort_by_key(|field| !field.value.starts_with("Self::"));
    let mut values: String = fields.iter().map(|it| format!("{}: {},\n", it.name, it.value)).collect();
    let (name, source) = (view_name(message.name()), format!("asterism_api::v1::{}", message.name()));
    if rules.iter().any(|rule| matches!(rule, Rule::KeepsMessage)) {
        declarations += &format!("#[serde(skip)] message: {source},");
        values.insert_str(0, "message: message.clone(),");
    }
    let doc = comment(&message.parent_file(), message.path());
    let doc = if doc.is_empty() { doc } else { format!("#[doc = {doc:?}]") };
    format!(
        "{doc} #[derive(Debug, serde::Serialize, schemars::JsonSchema)]
        pub struct {name} {{ {declarations} }}
        impl From<{source}> for {name} {{ fn from(message: {source}) -> Self {{ Self {{ {values} }} }} }}\n"
    )
}

fn fields(message: &MessageDescriptor, rules: &[Rule]) -> Vec<Field> {
    let lists = |names: &str, name: &str| names.split(' ').any(|it| it == name);
    let declared =
        message.descriptor_proto().field.iter().filter_map(|it| message.get_field_by_name(it.name()));
    let added = |previous: &str| {
        Vec::from_iter(rules.iter().filter_map(|rule| {
            let Rule::Added { name, kind, after, doc } = *rule else { return None };
            (after == previous).then(|| Field::computed(name, kind, doc))
        }))
    };
    let mut fields = added("");
    for source in declared {
        let is_time = rules.iter().any(|it| matches!(it, Rule::Time(names) if lists(names, source.name())));
        let is_required =
            rules.iter().any(|it| matches!(it, Rule::Required(names) if lists(names, source.name())));
        fields.push(Field::of(&source, is_time, is_required));
        fields.extend(added(source.name()));
    }
    for rule in rules {
        let (Rule::Hidden(names)
        | Rule::Omitted(names)
        | Rule::Flattened(names)
        | Rule::Renamed(names, _)
        | Rule::Computed(names, _)) = rule
        else {
            continue;
        };
        for name in names.split(' ') {
            let place = fields.iter().position(|field| field.name == name);
            let place = place.unwrap_or_else(|| panic!("{} has no field {name}", message.name()));
            match *rule {
                Rule::Hidden(_) => drop(fields.remove(place)),
                Rule::Omitted(_) => fields[place].is_omitted = true,
                Rule::Flattened(_) => fields[place].is_flattened = true,
                Rule::Renamed(_, name) => fields[place].name = name.into(),
                Rule::Computed(_, kind) => fields[place] = Field::computed(name, kind, &fields[place].doc),
                Rule::Named(_)
                | Rule::Time(_)
                | Rule::Required(_)
                | Rule::Added { .. }
                | Rule::KeepsMessage => {}
            }
        }
    }
    fields
}
