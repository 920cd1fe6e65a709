//! Parses the numeric hosts that `getaddrinfo` accepts and [`std::net::IpAddr`] does not.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV6};

/// Parses `fe80::1%eth0` or `127.1`. `index` returns the index of a network interface.
pub fn parse(host: &str, port: u16, index: impl Fn(&str) -> Option<u32>) -> Option<SocketAddr> {
    let Some((address, zone)) = host.split_once('%') else {
        return Some((inet_aton(host)?, port).into());
    };
    let address = address.parse().ok()?;
    let zone = index(zone).or_else(|| zone.parse().ok())?;
    Some(SocketAddrV6::new(address, port, 0, zone).into())
}

/// Parses one to four numbers. The last one fills the remaining bytes (inet_aton(3)).
fn inet_aton(host: &str) -> Option<Ipv4Addr> {
    let numbers: Vec<u32> = host.split('.').map(number).collect::<Option<_>>()?;
    let (last, leading) = numbers.split_last().filter(|_| numbers.len() <= 4)?;
    let mut bytes = last.to_be_bytes();
    for (byte, number) in bytes.iter_mut().zip(leading) {
        if *byte != 0 {
            return None;
        }
        *byte = u8::try_from(*number).ok()?;
    }
    Some(bytes.into())
}

/// Parses a number as C writes it: decimal, octal or hexadecimal.
fn number(text: &str) -> Option<u32> {
    let (digits, radix) = match text.strip_prefix("0x").or(text.strip_prefix("0X")) {
        Some(digits) => (digits, 16),
        None if text.starts_with('0') => (text, 8),
        None => (text, 10),
    };
    let has_sign = digits.starts_with('+');
    u32::from_str_radix(digits, radix)
        .ok()
        .filter(|_| !has_sign)
}
