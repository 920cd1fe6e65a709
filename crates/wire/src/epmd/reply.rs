//! Encodes and decodes the replies of an EPMD. Unlike requests, they do not begin with their length.

use super::codec::{CodecError, CodecFault, NodeEntry, Reader};

const ALIVE2_RESP: u8 = b'y';
const ALIVE2_X_RESP: u8 = b'v';
const PORT2_RESP: u8 = b'w';

/// The answer to ALIVE2: ALIVE2_X_RESP with a creation of 32 bits, or ALIVE2_RESP with one of 16.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AliveReply {
    /// 0: registered. Anything else: the name is taken.
    pub result: u8,
    /// Distinguishes this run of the node from its earlier ones.
    pub creation: u32,
    /// Whether the creation has 32 bits on the wire, as clients of version 6 and later expect.
    pub wide: bool,
}

impl AliveReply {
    /// Creates the reply for a name that is taken. Its creation is the placeholder of OTP's `epmd`.
    pub fn refused(wide: bool) -> AliveReply {
        AliveReply {
            result: 1,
            creation: 99,
            wide,
        }
    }

    /// Reads the whole reply, 4 or 6 bytes.
    pub fn decode(bytes: &[u8]) -> Result<AliveReply, CodecError> {
        let mut bytes = Reader::new(bytes);
        let wide = match bytes.u8()? {
            ALIVE2_X_RESP => true,
            ALIVE2_RESP => false,
            unknown => return Err(CodecFault::Tag(unknown).at(0)),
        };
        let result = bytes.u8()?;
        let creation = if wide {
            bytes.u32()?
        } else {
            bytes.u16()?.into()
        };
        Ok(AliveReply {
            result,
            creation,
            wide,
        })
    }

    /// Encodes the reply. Send it in **one** write, because OTP's `erl_epmd` rejects a partial one.
    pub fn encode(&self) -> Vec<u8> {
        if self.wide {
            let mut out = vec![ALIVE2_X_RESP, self.result];
            out.extend(self.creation.to_be_bytes());
            out
        } else {
            let mut out = vec![ALIVE2_RESP, self.result];
            out.extend((self.creation as u16).to_be_bytes());
            out
        }
    }
}

/// The answer to PORT_PLEASE2: PORT2_RESP.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PortReply {
    /// The node that has this name.
    Found(NodeEntry),
    /// No node has this name. Contains the nonzero result code.
    Unknown(u8),
}

impl PortReply {
    /// Reads the whole reply.
    pub fn decode(bytes: &[u8]) -> Result<PortReply, CodecError> {
        let mut bytes = Reader::new(bytes);
        match bytes.u8()? {
            PORT2_RESP => {}
            unknown => return Err(CodecFault::Tag(unknown).at(0)),
        }
        match bytes.u8()? {
            0 => NodeEntry::take(&mut bytes).map(PortReply::Found),
            result => Ok(PortReply::Unknown(result)),
        }
    }

    /// Encodes the reply. Fails if the entry's name or `extra` field is invalid.
    pub fn encode(&self) -> Result<Vec<u8>, CodecError> {
        match self {
            PortReply::Found(entry) => {
                let mut out = vec![PORT2_RESP, 0];
                entry.put(&mut out)?;
                Ok(out)
            }
            PortReply::Unknown(result) => Ok(vec![PORT2_RESP, *result]),
        }
    }
}

/// The reply to NAMES. It has no length prefix, and ends when the connection closes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamesReply {
    /// The port on which EPMD listens. `erl_epmd:names/0` rejects the reply unless this is the port
    /// that it connected to.
    pub epmd_port: u16,
    /// Name and port of each node, the last one registered first.
    pub nodes: Vec<(String, u16)>,
}

impl NamesReply {
    /// Decodes a complete reply. Invalid UTF-8 in a name is replaced with U+FFFD, so that one bad
    /// name does not hide the other nodes.
    pub fn decode(bytes: &[u8]) -> Result<NamesReply, CodecError> {
        let port = Reader::new(bytes).u32()?;
        let epmd_port = u16::try_from(port).map_err(|_| CodecFault::Line.at(0))?;
        let mut nodes = Vec::new();
        let mut at = 4;
        for line in bytes
            .get(at..)
            .unwrap_or_default()
            .split_inclusive(|byte| *byte == b'\n')
        {
            let Some(line_text) = line.strip_suffix(b"\n") else {
                return Err(CodecFault::Truncated.at(bytes.len()));
            };
            nodes.push(node_of(line_text).ok_or_else(|| CodecFault::Line.at(at))?);
            at += line.len();
        }
        Ok(NamesReply { epmd_port, nodes })
    }

    /// Encodes the reply. Close the connection after sending it.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::from(u32::from(self.epmd_port).to_be_bytes());
        for (name, port) in &self.nodes {
            out.extend(format!("name {name} at port {port}\n").bytes());
        }
        out
    }
}

fn node_of(line: &[u8]) -> Option<(String, u16)> {
    let line = String::from_utf8_lossy(line);
    let (name, port) = line.strip_prefix("name ")?.rsplit_once(" at port ")?;
    Some((name.into(), port.parse().ok()?))
}
