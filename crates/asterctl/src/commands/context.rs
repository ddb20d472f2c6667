//! `asterctl context`: edits the saved contexts.

use anyhow::Result;
use asterism_client::join::{self, Payload};
use asterism_model::Name;
use asterism_pki::token::Invitee;
use clap::Subcommand;
use serde::Serialize;

use crate::{
    connection::ConnectionArgs,
    exit::usage,
    output::{self, OutputArgs},
    saved_contexts::{self, SavedContext, SavedContexts},
    view::{Row, View},
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Become the admin of a new cluster, with the token that `asterismd init` printed.
    ///
    /// Fetches the CA and an admin certificate into ~/.config/asterism/NAME, and saves a context for them.
    /// Run it on your own machine, not on a controller, and back that directory up: it is the only copy.
    #[command(after_help = "Examples:\n  asterctl context join - < token")]
    Join {
        /// Token that begins with `admin:`; `-` reads it from standard input
        token: String,
        /// Context name [default: that of the cluster]
        #[arg(long)]
        name: Option<Name>,
    },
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
            Self::Join { token, name } => join(&mut saved, &token, name, &connection)?,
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

fn join(
    saved: &mut SavedContexts,
    token: &str,
    name: Option<Name>,
    connection: &ConnectionArgs,
) -> Result<String> {
    let token = join::read_token(token).map_err(usage)?;
    let Invitee::Admin { cluster } = &token.invitee else {
        return Err(usage("this token is for a controller; use it there with `asterismd join`"));
    };
    let name = name.map_or_else(|| cluster.parse(), Ok)?;
    if saved.contexts.contains_key(&name) {
        return Err(usage(format!("context {name} exists; choose another with --name")));
    }
    let dir = saved_contexts::directory()?.join(name.as_str());
    Payload::prepare(&dir)?;
    join::redeem(&token, connection.timeout)?.unpack(&dir)?;
    let [ca, cert, key] = ["ca.pem", "admin.pem", "admin.key"].map(|file| dir.join(file));
    saved.contexts.insert(name.clone(), SavedContext { endpoints: token.endpoints, ca, cert, key });
    let (name, dir) = (saved.current.insert(name), dir.display());
    Ok(format!(
        "context {name} saved and in use\n{dir} has the only copy of the CA's key: back it up, and keep it off the controllers\n"
    ))
}

#[derive(Serialize)]
struct ContextView {
    name: Name,
    is_current: bool,
    #[serde(flatten)]
    context: SavedContext,
}

impl Row for ContextView {
    const COLUMNS: &'static [&'static str] = &["CONTEXT", "IN USE", "ENDPOINTS", "CERTIFICATE"];

    fn cells(&self) -> Vec<String> {
        let (mark, SavedContext { endpoints, cert, .. }) =
            (if self.is_current { "yes" } else { "" }, &self.context);
        vec![self.name.to_string(), mark.into(), endpoints.join(","), cert.display().to_string()]
    }
}

impl View for ContextView {
    const KIND: &'static str = "Context";

    fn text(&self) -> String {
        output::table::list(std::slice::from_ref(self))
    }
}
