//! `asterctl context`: edits the saved contexts. Contacts no replica.

use anyhow::Result;
use asterism_model::Name;
use clap::Subcommand;
use serde::Serialize;

use crate::{
    connection::ConnectionArgs,
    output::{self, OutputArgs},
    saved_contexts::{SavedContext, SavedContexts},
    view::View,
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Save the connection options under a name, and use them from now on.
    ///
    /// An existing context keeps the options that are not given. Only the paths of the files are saved, in
    /// ~/.config/asterism/contexts.json. Flags and ASTERISM_* variables take precedence over a context.
    #[command(after_help = "\
Examples:
  asterctl context save prod --endpoints 10.0.0.1:7400,10.0.0.2:7400 --ca ca.pem --cert admin.pem --key admin.key
  asterctl context save prod --endpoints 10.0.0.1:7400,10.0.0.4:7400")]
    Save { name: Name },
    /// Use a context from now on
    #[command(
        after_help = "Examples:\n  asterctl context use prod\n  asterctl --context lab status    # for one command"
    )]
    Use { name: Name },
    /// List the contexts
    #[command(alias = "ls", after_help = "Examples:\n  asterctl context list")]
    List(OutputArgs),
    /// Remove a context; its certificates stay
    #[command(aliases = ["rm", "delete"], after_help = "Examples:\n  asterctl context remove lab")]
    Remove { name: Name },
}

impl Verb {
    pub fn run(self, connection: ConnectionArgs) -> Result<()> {
        let mut saved = SavedContexts::read()?;
        let done = match self {
            Self::List(args) => {
                let views = saved.contexts.into_iter().map(|(name, context)| ContextView {
                    is_current: saved.current.as_ref() == Some(&name),
                    name,
                    context,
                });
                return output::data(&output::list(args.output, 0, &Vec::from_iter(views))?);
            }
            Self::Save { name } => {
                let context = connection.or(saved.contexts.get(&name)).to_saved()?;
                saved.contexts.insert(name.clone(), context);
                format!("context {} saved and in use\n", saved.current.insert(name))
            }
            Self::Use { name } => {
                saved.get(&name)?;
                format!("context {} in use\n", saved.current.insert(name))
            }
            Self::Remove { name } => {
                saved.get(&name)?;
                saved.contexts.remove(&name);
                saved.current.take_if(|current| *current == name);
                format!("context {name} removed\n")
            }
        };
        saved.write()?;
        output::data(&done)
    }
}

#[derive(Serialize)]
struct ContextView {
    name: Name,
    is_current: bool,
    #[serde(flatten)]
    context: SavedContext,
}

impl View for ContextView {
    const KIND: &'static str = "Context";
    const COLUMNS: &'static [&'static str] = &["CONTEXT", "IN USE", "ENDPOINTS", "CERTIFICATE"];

    fn cells(&self) -> Vec<String> {
        let (mark, SavedContext { endpoints, cert, .. }) =
            (if self.is_current { "yes" } else { "" }, &self.context);
        vec![self.name.to_string(), mark.into(), endpoints.join(","), cert.display().to_string()]
    }

    fn text(&self) -> String {
        output::table::list(std::slice::from_ref(self))
    }
}
