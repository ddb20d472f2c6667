//! Records each leadership if the configuration asks for it, for [`asterism_recording::replay()`].
//!
//! A separate thread writes, so the leader's loop never waits for the disk. If the disk is too slow, the
//! recording ends, and the leadership continues.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, BufWriter},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::mpsc::{self, Receiver, SyncSender},
    thread,
};

use asterism_planner::{Event, Tick};
use asterism_recording::{Header, Recorder};
use tracing::{info, warn};

use crate::controller::backups::stamp;

/// How many lines may wait for the disk.
const WAITING: usize = 4096;
/// The size in bytes at which a recording ends.
const LONGEST: u64 = 256 << 20;
/// How many recordings are kept.
const KEPT: usize = 32;
const SUFFIX: &str = ".leadership";

enum Entry {
    Received(Tick, Box<Event>),
    Wanted(Vec<String>),
}

/// The recording of one leadership; empty if there is none.
pub struct Record {
    entries: Option<SyncSender<Entry>>,
}

impl Record {
    /// Starts a new file in `dir`.
    pub fn begin(dir: Option<&Path>, head: Header) -> Self {
        let Some(dir) = dir else { return Self { entries: None } };
        let (entries, received) = mpsc::sync_channel(WAITING);
        let file = dir.join(format!("{}-epoch-{}{SUFFIX}", stamp(head.time), head.epoch));
        let writer = thread::Builder::new().name("record".into()).spawn(move || {
            if let Err(error) = write(&file, &head, &received) {
                warn!(file = %file.display(), %error, "recording of this leadership stopped");
            }
        });
        match writer {
            Ok(_) => Self { entries: Some(entries) },
            Err(error) => {
                warn!(%error, "this leadership is not recorded");
                Self { entries: None }
            }
        }
    }

    pub fn record_event(&mut self, at: Tick, event: &Event) {
        self.put(|| Entry::Received(at, Box::new(event.clone())));
    }

    /// Whether actions need to be recorded.
    pub fn is_kept(&self) -> bool {
        self.entries.is_some()
    }

    pub fn record_actions(&mut self, actions: Vec<String>) {
        self.put(|| Entry::Wanted(actions));
    }

    fn put(&mut self, entry: impl FnOnce() -> Entry) {
        let is_lost = self.entries.as_ref().is_some_and(|entries| entries.try_send(entry()).is_err());
        if is_lost {
            // The writer has logged the reason, unless it is only too slow.
            warn!("recording of this leadership stopped: the disk is too slow, or the record is full");
            self.entries = None;
        }
    }
}

fn write(file: &Path, head: &Header, received: &Receiver<Entry>) -> io::Result<()> {
    let dir = file.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(dir)?;
    prune(dir)?;
    let out = OpenOptions::new().write(true).create_new(true).mode(0o600).open(file)?;
    let size = out.try_clone()?;
    let mut recorder = Recorder::begin(BufWriter::new(out), head)?;
    info!(file = %file.display(), "recording this leadership");
    while let Ok(first) = received.recv() {
        for entry in [first].into_iter().chain(received.try_iter()) {
            match entry {
                Entry::Received(at, event) => recorder.record_event(at, &event)?,
                Entry::Wanted(actions) => recorder.record_actions(actions)?,
            }
        }
        recorder.flush()?;
        if length(&size)? > LONGEST {
            return Err(io::Error::other(format!("it is longer than {} MiB", LONGEST >> 20)));
        }
    }
    Ok(())
}

fn length(file: &File) -> io::Result<u64> {
    Ok(file.metadata()?.len())
}

/// Removes the oldest files to make room for one more. Names are in chronological order.
fn prune(dir: &Path) -> io::Result<()> {
    let files = fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<PathBuf>>>()?;
    let mut records: Vec<PathBuf> =
        files.into_iter().filter(|file| file.to_string_lossy().ends_with(SUFFIX)).collect();
    records.sort();
    let too_many = (records.len() + 1).saturating_sub(KEPT);
    records.into_iter().take(too_many).try_for_each(fs::remove_file)
}

#[cfg(test)]
mod tests {
    use std::{
        io::BufReader,
        sync::Arc,
        time::{Duration, Instant},
    };

    use asterism_model::{ClusterId, NetworkState, NodeId, Timestamp};
    use asterism_planner::timing::Settings;

    use super::*;

    fn head(time: u64) -> Header {
        Header {
            program: "1".into(),
            node: NodeId(1),
            cluster: ClusterId(7),
            epoch: 0,
            time: Timestamp(time),
            settings: Settings::default(),
            at: Tick(0),
            state: Arc::new(NetworkState::default()),
        }
    }

    fn records(dir: &Path) -> Vec<PathBuf> {
        fs::read_dir(dir).map(|files| files.map(|file| file.unwrap().path()).collect()).unwrap_or_default()
    }

    #[test]
    fn records_can_be_replayed_and_old_ones_are_deleted() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("notes.txt"), "mine").unwrap();
        for number in 0..KEPT {
            fs::write(dir.path().join(format!("20200101T0000{number:02}.000Z-epoch-1{SUFFIX}")), "").unwrap();
        }
        let mut record = Record::begin(Some(dir.path()), head(1_790_000_000_123));
        record.record_event(Tick(5), &Event::Wake);
        record.record_actions(Vec::new());
        drop(record);
        let newest = dir.path().join(format!("{}-epoch-0{SUFFIX}", stamp(Timestamp(1_790_000_000_123))));
        let until = Instant::now() + Duration::from_secs(20);
        let replayed = loop {
            // The writer ends in its own time.
            let read = File::open(&newest)
                .ok()
                .and_then(|file| asterism_recording::replay(BufReader::new(file)).ok());
            match read.filter(|replayed| replayed.events == 1) {
                Some(replayed) => break replayed,
                None => assert!(Instant::now() < until, "nothing is written"),
            }
            thread::sleep(Duration::from_millis(5));
        };
        assert_eq!(replayed.difference, None);
        assert_eq!(records(dir.path()).len(), KEPT + 1, "the notes are left alone");
    }

    #[test]
    fn without_a_directory_nothing_is_kept() {
        let mut record = Record::begin(None, head(1));
        record.record_event(Tick(1), &Event::Wake);
        assert!(!record.is_kept());
    }
}
