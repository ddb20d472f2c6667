//! Distinguishes a corrupt write-ahead log from one torn by a power cut, where RocksDB does not.
//!
//! RocksDB silently treats three things as the end of the log: a record longer than the rest of the file, a
//! header of zeros, and a record that seems to belong to an earlier file of the same name. A power cut causes
//! the first two: the file ends within the last write, or continues with zeros. A flipped bit in a header can
//! cause any of them anywhere, and all acknowledged data after it would be lost. So the log counts as corrupt
//! if the record is intact except for its header, or if an intact record follows.
//!
//! RocksDB itself refuses all other corruption. It would also refuse a last record of which only the first
//! sectors were written, so that case is reported as [`End::Zeros`].

use std::{
    ffi::OsStr,
    fs,
    io::{self, Read as _},
    path::Path,
};

/// Records never cross the border of two blocks; larger ones are written in fragments.
const BLOCK: usize = 32 << 10;
/// Four bytes of checksum, two of length, one of kind.
const HEADER: usize = 7;
/// The types of a full record, and of a first, middle and last fragment. Other types belong to unused
/// features.
const KINDS: std::ops::RangeInclusive<u8> = 1..=4;

/// The unit in which a disk writes.
const SECTOR: usize = 512;

/// How the newest log ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    Plain,
    /// Within a record, with zeros from the border of a sector on. Everything before that record is intact.
    Zeros,
}

/// Checks all write-ahead logs in the directory of a database.
///
/// # Errors
/// `InvalidData`: one is damaged.
pub fn check(dir: &Path) -> io::Result<End> {
    let mut logs = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(End::Plain),
        entries => entries?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?,
    };
    logs.retain(|path| path.extension() == Some(OsStr::new("log")));
    logs.sort();
    let mut torn = Vec::new();
    for path in &logs {
        let log = fs::read(path)?;
        if let Some(place) = find_damage(log.as_slice())? {
            let file = path.file_name().unwrap_or_default().display().to_string();
            let problem = format!("{file} is damaged at byte {place}, before its end");
            return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
        }
        torn.extend(ends_in_zeros(&log).map(|has_zeros| (path, has_zeros)));
    }
    let is_newest_only = matches!(torn[..], [(path, true)] if Some(path) == logs.last());
    Ok(if is_newest_only { End::Zeros } else { End::Plain })
}

/// Whether the first unreadable record includes the border of a sector after which there are only zeros.
/// `None` if all records can be read.
fn ends_in_zeros(log: &[u8]) -> Option<bool> {
    let mut blocks = log.chunks(BLOCK).enumerate();
    let place = blocks.find_map(|(number, block)| Some(number * BLOCK + first_unreadable(block)?))?;
    let (_, len, _) = header(&log[place..])?;
    let zeros = log.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1).next_multiple_of(SECTOR);
    Some(zeros < log.len().min(place + HEADER + len))
}

/// The place of the first record that can't be read, if it was not torn.
fn find_damage(mut log: impl io::Read) -> io::Result<Option<u64>> {
    let mut block = Vec::with_capacity(BLOCK);
    let mut start = 0;
    let mut unreadable = None;
    loop {
        block.clear();
        log.by_ref().take(BLOCK as u64).read_to_end(&mut block)?;
        if block.is_empty() {
            return Ok(None);
        }
        let searched = match unreadable {
            Some(_) => 0,
            None => match first_unreadable(&block) {
                Some(at) => {
                    unreadable = Some(start + at as u64);
                    if is_whole_but_for_its_header(&block[at..]) {
                        return Ok(unreadable);
                    }
                    at + 1
                }
                None => block.len(),
            },
        };
        if (searched..block.len()).any(|at| record(&block[at..]).is_some()) {
            return Ok(unreadable);
        }
        start += block.len() as u64;
    }
}

fn first_unreadable(block: &[u8]) -> Option<usize> {
    let mut at = 0;
    // What is left of a block behind its last record is too short for a header.
    while block.len() - at >= HEADER {
        match record(&block[at..]) {
            Some(len) => at += len,
            None => return Some(at),
        }
    }
    None
}

/// The length of the record that begins here, if there is a whole one.
fn record(bytes: &[u8]) -> Option<usize> {
    let (checksum, len, kind) = header(bytes)?;
    let content = bytes.get(HEADER..HEADER + len)?;
    (KINDS.contains(&kind) && sum(kind, content) == checksum).then_some(HEADER + len)
}

/// Whether the checksum holds for another length, or for another kind.
fn is_whole_but_for_its_header(bytes: &[u8]) -> bool {
    let Some((checksum, len, kind)) = header(bytes) else { return false };
    let of_another_length = || {
        let mut sum = crc32c::crc32c(&[kind]);
        bytes[HEADER..].iter().any(|byte| {
            sum = crc32c::crc32c_append(sum, &[*byte]);
            sum == checksum
        })
    };
    let of_another_kind = || {
        bytes
            .get(HEADER..HEADER + len)
            .is_some_and(|content| KINDS.clone().any(|kind| sum(kind, content) == checksum))
    };
    (KINDS.contains(&kind) && of_another_length()) || of_another_kind()
}

fn header(bytes: &[u8]) -> Option<(u32, usize, u8)> {
    let [a, b, c, d, low, high, kind] = *bytes.first_chunk::<HEADER>()?;
    Some((unmasked(u32::from_le_bytes([a, b, c, d])), usize::from(u16::from_le_bytes([low, high])), kind))
}

fn sum(kind: u8, content: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&[kind]), content)
}

/// RocksDB masks its checksums, because the data may contain checksums too.
fn unmasked(stored: u32) -> u32 {
    stored.wrapping_sub(0xa282_ead8).rotate_right(17)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(sum: u32) -> u32 {
        sum.rotate_right(15).wrapping_add(0xa282_ead8)
    }

    /// Some blocks of records, as RocksDB writes them, and where each record begins.
    fn log() -> (Vec<u8>, Vec<usize>) {
        let (mut log, mut places) = (Vec::new(), Vec::new());
        for number in 0_u32..300 {
            let left = BLOCK - log.len() % BLOCK;
            let content: Vec<u8> = (0..150 + number % 50).map(|at| (at * number % 251) as u8).collect();
            if left < HEADER + content.len() {
                // RocksDB would write a fragment; a shorter record fills the block just as well.
                if left >= HEADER {
                    places.push(log.len());
                    push(&mut log, &vec![7; left - HEADER]);
                } else {
                    log.extend(vec![0; left]);
                }
            }
            places.push(log.len());
            push(&mut log, &content);
        }
        (log, places)
    }

    fn push(log: &mut Vec<u8>, content: &[u8]) {
        log.extend(masked(sum(1, content)).to_le_bytes());
        log.extend(u16::try_from(content.len()).unwrap().to_le_bytes());
        log.push(1);
        log.extend(content);
    }

    fn damage(log: &[u8]) -> Option<u64> {
        find_damage(log).unwrap()
    }

    #[test]
    fn checksums_are_masked_as_rocksdb_does_it() {
        assert!([0, 1, 0xdead_beef, u32::MAX].iter().all(|sum| unmasked(masked(*sum)) == *sum));
    }

    #[test]
    fn a_log_that_was_cut_off_anywhere_is_not_damaged() {
        let (log, places) = log();
        assert!(log.len() > BLOCK && damage(&log).is_none());
        for place in &places[places.len() - 5..] {
            for cut in *place..(place + 40).min(log.len()) {
                assert_eq!(damage(&log[..cut]), None, "cut at {cut}");
                // A file system may have made the file longer before it stored what belongs there.
                let mut padded = log[..cut].to_vec();
                padded.resize(log.len() + BLOCK, 0);
                assert_eq!(damage(&padded), None, "zeros from {cut} on");
            }
        }
    }

    #[test]
    fn only_zeros_from_the_border_of_a_sector_are_a_torn_record() {
        let mut log = Vec::new();
        push(&mut log, &[7; 700]);
        assert_eq!(ends_in_zeros(&log), None);
        log[600..].fill(0);
        assert_eq!(ends_in_zeros(&log), Some(false));
        log[SECTOR..].fill(0);
        assert_eq!(ends_in_zeros(&log), Some(true));
    }

    #[test]
    fn a_flipped_bit_in_a_length_or_kind_is_damage_in_the_last_record_too() {
        let (log, places) = log();
        let last = places.len() - 1;
        for place in [0, 1, 100, last - 1, last].map(|number| places[number]) {
            for bit in 0..24 {
                let mut log = log.clone();
                log[place + 4 + bit / 8] ^= 1 << (bit % 8);
                assert_eq!(damage(&log), Some(place as u64), "bit {bit} of the record at {place}");
            }
        }
    }

    #[test]
    fn zeros_between_records_are_damage() {
        let (mut log, places) = log();
        let place = places[places.len() - 10];
        log[place..place + 512].fill(0);
        assert_eq!(damage(&log), Some(place as u64));
    }
}
