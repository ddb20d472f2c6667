//! Reads the passwords that configuration files refer to.

use std::{collections::BTreeMap, path::Path};

use anyhow::{Context as _, Result};
use asterism_api::v1;
use asterism_model::{
    Name,
    config::{Resource, XapiConfig},
};

use super::Files;
use crate::{args::password, exit::usage};

/// The variable for a pool without a reference: `ASTERISM_XAPI_PASSWORD_XCP_1` for `xcp-1`.
pub fn default_variable(pool: &Name) -> String {
    format!("{}_{}", password::VARIABLE, pool.as_str().to_ascii_uppercase().replace(['-', '.'], "_"))
}

impl Files {
    /// Returns the passwords by pool, and removes the references from the configuration.
    ///
    /// # Errors
    /// A file or variable that a pool names has no password.
    pub fn take_passwords(&mut self) -> Result<BTreeMap<String, v1::Secret>> {
        let mut passwords = BTreeMap::new();
        for pool in &self.configuration.pools {
            let Some(xapi) = &pool.xapi else { continue };
            let origin = &self.origins[&Resource::Pool(pool.name.clone())];
            let field = if xapi.password_file.is_some() { "xapi.password_file" } else { "xapi.password_env" };
            let found = read(&pool.name, xapi, &self.sources[origin.source].path);
            if let Some(text) = found.with_context(|| self.position(origin, field))? {
                passwords.insert(pool.name.to_string(), v1::Secret { text });
            }
        }
        for xapi in self.configuration.pools.iter_mut().filter_map(|pool| pool.xapi.as_mut()) {
            (xapi.password_file, xapi.password_env) = (None, None);
        }
        Ok(passwords)
    }
}

fn read(pool: &Name, xapi: &XapiConfig, defined_in: &Path) -> Result<Option<String>> {
    match (&xapi.password_file, &xapi.password_env) {
        (Some(_), Some(_)) => Err(usage("expected either `password_file` or `password_env`, not both")),
        (Some(file), None) => {
            password::from_file_of("password_file", &defined_in.with_file_name(file)).map(Some)
        }
        (None, Some(variable)) => match password::from_variable(variable)? {
            None => Err(usage(format!("password_env: the variable {variable} is not set"))),
            found => Ok(found),
        },
        (None, None) => password::from_variable(&default_variable(pool)),
    }
}
