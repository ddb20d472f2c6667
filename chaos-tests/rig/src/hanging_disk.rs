//! Disks that hang, as when a VM's storage path is lost: writes to files, syncs and `statvfs` don't return.

use std::{fs, path::PathBuf, process::Command};

use crate::Cluster;

/// A preloaded library. It waits while the file `$HANG_WHILE` exists, and spares the log on stderr.
const SOURCE: &str = r"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#define TEXT(name) #name
#define HANG(type, name, parameters, arguments, condition) type name parameters { \
    while ((condition) && !access(getenv(TEXT(HANG_WHILE)), F_OK)) usleep(20000); \
    return ((type (*) parameters) dlsym(RTLD_NEXT, #name)) arguments; }
static int is_file(int fd) { struct stat it; return fd > 2 && !fstat(fd, &it) && S_ISREG(it.st_mode); }
HANG(int, fsync, (int fd), (fd), 1)
HANG(int, fdatasync, (int fd), (fd), 1)
HANG(int, statvfs, (const char *path, void *result), (path, result), 1)
HANG(ssize_t, write, (int fd, const void *bytes, size_t size), (fd, bytes, size), is_file(fd))
";

impl Cluster {
    /// Like [`Self::start`], with disks for [`Self::hang_disk`].
    pub async fn start_with_faulty_disks(size: u64) -> Self {
        let nodes = Vec::from_iter(1..=size);
        let mut cluster = Self::prepare(&nodes, "");
        let [source, library] = ["hang.c", "hang.so"].map(|name| cluster.dir().join(name));
        fs::write(&source, SOURCE).unwrap();
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-o"]).args([&library, &source]).arg("-ldl");
        assert!(compiler.status().unwrap().success());
        for node in &nodes {
            let flag = cluster.hang_flag(*node);
            let variables = [("LD_PRELOAD", &library), ("HANG_WHILE", &flag)];
            cluster.spawn_with(*node, &variables.map(|(name, path)| (name, path.to_str().unwrap())));
        }
        cluster.initialise(&nodes).await;
        cluster
    }

    pub fn hang_disk(&self, node: u64) {
        fs::write(self.hang_flag(node), "").unwrap();
    }

    pub fn repair_disk(&self, node: u64) {
        fs::remove_file(self.hang_flag(node)).unwrap();
    }

    fn hang_flag(&self, node: u64) -> PathBuf {
        self.dir().join(format!("hang{node}"))
    }
}
