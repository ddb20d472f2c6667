//! A cluster on loopback, and the program run against it.

use std::{
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use asterism_api::{SERVER_NAME, testing::FakeCluster};
use asterism_pki::{Authority, Keys, Subject};
use expect_test::Expect;
use tempfile::TempDir;
use tonic::transport::{Certificate, Identity, ServerTlsConfig};

/// A cluster, and an operator's certificates in a directory.
pub struct Setup {
    pub cluster: FakeCluster,
    files: TempDir,
}

impl Setup {
    pub async fn new(replicas: usize) -> Self {
        let authority = Authority::create_timeless("a test's authority", Keys::Ecdsa).unwrap();
        let issue = |name: &str| {
            let names = vec![name.to_owned()];
            let subject = Subject::Other { name: name.to_owned(), names, keys: Keys::Ecdsa };
            let issued = authority.issue_timeless(&subject).unwrap();
            (issued.certificate_pem, issued.key_pem)
        };
        let files = tempfile::tempdir().unwrap();
        let (certificate, key) = issue("operator.asterism");
        for (name, pem) in
            [("ca.pem", authority.certificate_pem().to_owned()), ("cert.pem", certificate), ("key.pem", key)]
        {
            write_private(&files.path().join(name), &pem);
        }
        let (certificate, key) = issue(SERVER_NAME);
        let tls = ServerTlsConfig::new()
            .identity(Identity::from_pem(certificate, key))
            .client_ca_root(Certificate::from_pem(authority.certificate_pem()));
        Self { cluster: FakeCluster::start_with(replicas, Some(tls)).await, files }
    }

    pub async fn run(&self, words: &str) -> Output {
        self.run_with(words, &[]).await
    }

    /// Runs the program with additional environment variables.
    pub async fn run_with(&self, words: &str, variables: &[(&str, &str)]) -> Output {
        let mut command = self.command(words);
        command.envs(variables.iter().copied());
        tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap()
    }

    /// The command with these arguments, and an operator's connection settings.
    pub fn command(&self, words: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_asterctl"));
        command
            .args(words.split_whitespace())
            .env("ASTERISM_ENDPOINTS", self.cluster.endpoints().join(","))
            .env("ASTERISM_CA", self.path("ca.pem"))
            .env("ASTERISM_CERT", self.path("cert.pem"))
            .env("ASTERISM_KEY", self.path("key.pem"));
        command
    }

    /// Runs the program and compares exit code, stdout and stderr, with placeholders for the replicas'
    /// addresses.
    pub async fn check(&self, words: &str, expected: Expect) {
        let output = self.run(words).await;
        let mut shown = format!("exit {}\n", output.status.code().unwrap());
        for (name, bytes) in [("stdout", &output.stdout), ("stderr", &output.stderr)] {
            if !bytes.is_empty() {
                shown.push_str(&format!("{name}:\n{}", String::from_utf8_lossy(bytes)));
            }
        }
        for (index, address) in self.cluster.endpoints().iter().enumerate() {
            shown = shown.replace(address, &format!("REPLICA{}", index + 1));
        }
        expected.assert_eq(&shown);
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.files.path().join(name)
    }

    /// Writes a file that only its owner can read, so that the program prints no note about it.
    pub fn write_private(&self, name: &str, content: &str) {
        write_private(&self.path(name), content);
    }
}

fn write_private(path: &Path, content: &str) {
    std::fs::write(path, content).unwrap();
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).unwrap();
}
