//! The frames of a DHCP client, written without the product's code.

use std::net::Ipv4Addr;

use asterism_model::firewall::Mac;

pub const DISCOVER: u8 = 1;
pub const REQUEST: u8 = 3;
/// Where the DHCP message begins in a frame.
pub const MESSAGE_START: usize = 42;

/// A broadcast from `mac` with these options, each a code and a value. `own` is the address that it has.
pub fn request(mac: Mac, kind: u8, own: Option<Ipv4Addr>, options: &[(u8, &[u8])]) -> Vec<u8> {
    let mut message = vec![0; 236];
    message[..8].copy_from_slice(&[1, 1, 6, 0, 0xde, 0xad, 0xbe, 0xef]);
    message[12..16].copy_from_slice(&own.map_or([0; 4], |it| it.octets()));
    message[28..34].copy_from_slice(&mac.0);
    message.extend([99, 130, 83, 99, 53, 1, kind]);
    for (code, value) in options {
        message.extend([*code, value.len().try_into().expect("a short value")].iter().chain(*value));
    }
    message.push(255);
    let length = |headers| u16::try_from(message.len() + headers).expect("a short message").to_be_bytes();
    let ip = [&[0x45, 0][..], &length(28), &[0, 0, 0, 0, 64, 17, 0, 0], &[0; 4], &[255; 4]].concat();
    [&[0xff; 6][..], &mac.0, &[8, 0], &ip, &[0, 68, 0, 67], &length(8), &[0, 0], &message].concat()
}

/// The value of an option in the frame of an answer.
pub fn option(frame: &[u8], code: u8) -> Option<&[u8]> {
    let mut rest = &frame[MESSAGE_START + 240..];
    while rest[0] != 255 {
        let (value, after) = rest[2..].split_at(rest[1].into());
        if rest[0] == code {
            return Some(value);
        }
        rest = after;
    }
    None
}
