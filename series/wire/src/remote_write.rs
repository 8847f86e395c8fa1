//! Prometheus remote write. Reads versions 1.0 and 2.0, and writes 1.0, which all receivers accept.

pub(crate) mod histogram;
mod send;
#[cfg(test)]
mod tests;

use series::{Batch, Datum, Exemplar, Labels, Metadata, NAME, Packer};

use crate::{
    DecodeError, Decoded,
    protobuf::{Field, fields, text, varint},
};
pub use send::Message;

/// Maximum size of a message, compressed or not.
pub const MAX_BODY_BYTES: usize = 32 << 20;
const MAX_SYMBOLS: usize = 1 << 20;
/// Maximum number of labels read per series. It is above the limit that admission enforces.
const MAX_LABELS: usize = 1_024;

/// Metric types, indexed by their protobuf value.
const TYPES: [&str; 8] =
    ["unknown", "counter", "gauge", "histogram", "gaugehistogram", "summary", "info", "stateset"];

/// Version of the remote write protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    /// `prometheus.WriteRequest`
    V1,
    /// `io.prometheus.write.v2.Request`
    V2,
}

impl Version {
    /// Determines the version from `Content-Type`, which old senders omit.
    #[must_use]
    pub fn of(content_type: &str) -> Option<Self> {
        let mut parts = content_type.split(';').map(str::trim);
        parts.next().filter(|kind| {
            kind.is_empty() || kind.eq_ignore_ascii_case("application/x-protobuf")
        })?;
        match parts.find_map(|part| part.strip_prefix("proto=")) {
            None | Some("prometheus.WriteRequest") => Some(Self::V1),
            Some("io.prometheus.write.v2.Request") => Some(Self::V2),
            Some(_) => None,
        }
    }
}

/// Decodes a request body.
///
/// # Errors
///
/// See [`DecodeError`].
pub fn decode(version: Version, body: &[u8]) -> Result<Decoded, DecodeError> {
    read(version, &decompress(body)?)
}

pub(crate) fn decompress(body: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let not_snappy = |error| {
        DecodeError::Malformed(format!("the body is not in the block format of snappy: {error}"))
    };
    if snap::raw::decompress_len(body).map_err(not_snappy)? > MAX_BODY_BYTES {
        return Err(DecodeError::TooLarge(MAX_BODY_BYTES));
    }
    snap::raw::Decoder::new().decompress_vec(body).map_err(not_snappy)
}

pub(crate) fn read(version: Version, message: &[u8]) -> Result<Decoded, DecodeError> {
    let mut reader = Reader {
        version,
        symbols: Vec::new(),
        pairs: Vec::new(),
        packer: Packer::default(),
        described: "",
    };
    // The floats of version 1.0 take slightly less space in a batch than in the message.
    let mut decoded = Decoded::from(Batch::with_capacity(message.len()));
    fields(message, |number, field| match (version, number, field) {
        (Version::V2, 4, Field::Bytes(_)) if reader.symbols.len() >= MAX_SYMBOLS => {
            Err(DecodeError::TooLarge(MAX_BODY_BYTES))
        }
        (Version::V2, 4, Field::Bytes(symbol)) => {
            text(symbol).map(|symbol| reader.symbols.push(symbol))
        }
        (Version::V1, 5, _) => Err(DecodeError::malformed(
            "the body is remote write 2.0: declare that in Content-Type",
        )),
        (Version::V2, 1, _) => {
            Err(DecodeError::malformed("this is remote write 1.0, but Content-Type says 2.0"))
        }
        _ => Ok(()),
    })?;
    fields(message, |number, field| match (version, number, field) {
        (Version::V1, 1, Field::Bytes(series)) | (Version::V2, 5, Field::Bytes(series)) => {
            reader.series(series, &mut decoded)
        }
        (Version::V1, 3, Field::Bytes(metadata)) => reader.metadata(metadata, "", &mut decoded),
        _ => Ok(()),
    })?;
    Ok(decoded)
}

type Pairs<'a> = Vec<(&'a str, &'a str)>;

struct Reader<'a> {
    version: Version,
    symbols: Vec<&'a str>,
    pairs: Pairs<'a>,
    packer: Packer,
    /// Metric of the last metadata read. Version 2.0 repeats metadata with each series.
    described: &'a str,
}

impl<'a> Reader<'a> {
    fn symbol(&self, number: u64) -> Result<&'a str, DecodeError> {
        let found = usize::try_from(number).ok().and_then(|number| self.symbols.get(number));
        found
            .copied()
            .ok_or_else(|| DecodeError::malformed("a label refers to a symbol that does not exist"))
    }

    /// Adds the labels of a series or an exemplar to `pairs`.
    fn labels(&self, message: &'a [u8], pairs: &mut Pairs<'a>) -> Result<(), DecodeError> {
        let mut name = None;
        let mut refer = |pairs: &mut Pairs<'a>, number| {
            match (name.take(), self.symbol(number)?) {
                (None, symbol) => name = Some(symbol),
                (Some(name), value) => {
                    pairs.extend((pairs.len() < MAX_LABELS).then_some((name, value)));
                }
            }
            Ok(())
        };
        fields(message, |number, field| match (self.version, number, field) {
            (Version::V1, 1, Field::Bytes(label)) if pairs.len() < MAX_LABELS => {
                pair(label).map(|pair| pairs.push(pair))
            }
            (Version::V2, 1, Field::Number(number)) => refer(pairs, number),
            (Version::V2, 1, Field::Bytes(mut packed)) => {
                while !packed.is_empty() {
                    refer(pairs, varint(&mut packed)?)?;
                }
                Ok(())
            }
            _ => Ok(()),
        })?;
        name.map_or(Ok(()), |_| Err(DecodeError::malformed("a label has a name and no value")))
    }

    fn series(&mut self, message: &'a [u8], decoded: &mut Decoded) -> Result<(), DecodeError> {
        let (mut pairs, mut packer) =
            (std::mem::take(&mut self.pairs), std::mem::take(&mut self.packer));
        pairs.clear();
        let message =
            if self.version == Version::V1 { short_labels(message, &mut pairs) } else { message };
        if let Err(reason) = self.labels(message, &mut pairs) {
            decoded.admission.reject(1, &reason.to_string(), || {
                format!("{:.200}", pairs.first().map_or("", |pair| pair.1))
            });
            return Ok(());
        }
        let metric = pairs.iter().find(|(name, _)| *name == NAME).map_or("", |(_, value)| value);
        // Charge the expanded size, because references to a long symbol are short.
        let size = pairs.iter().map(|(name, value)| name.len() + value.len()).sum();
        decoded.charge(size)?;
        let labels = match size {
            ..=0xffff => packer
                .pack(&mut pairs)
                .map_err(|twice| format!("the label {twice:.60} occurs twice")),
            _ => Err("the labels of a series are longer than 64 KiB".to_owned()),
        };
        fields(message, |number, field| {
            let Field::Bytes(bytes) = field else { return Ok(()) };
            let (time, datum) = match (self.version, number) {
                (_, 2) => timed(bytes, 1).map(|(time, value)| (time, Datum::Float(value)))?,
                (Version::V1, 4) | (Version::V2, 3) => match histogram::read(bytes) {
                    Ok(read) => read,
                    Err(reason) => {
                        decoded
                            .admission
                            .reject(1, &reason.to_string(), || format!("{metric:.200}"));
                        return Ok(());
                    }
                },
                (Version::V1, 3) | (Version::V2, 4) => {
                    decoded.charge(4_096).and_then(|()| self.exemplar(bytes))?
                }
                (Version::V2, 5) if decoded.charge(size).is_ok() && self.described != metric => {
                    return self.metadata(bytes, metric, decoded);
                }
                _ => return Ok(()),
            };
            match &labels {
                Ok(labels) => decoded.push(*labels, time, &datum)?,
                Err(reason) => decoded.admission.reject(1, reason, || format!("{metric:.200}")),
            }
            Ok(())
        })?;
        (self.pairs, self.packer) = (pairs, packer);
        Ok(())
    }

    fn exemplar(&self, message: &'a [u8]) -> Result<(i64, Datum), DecodeError> {
        let (mut pairs, (time, value)) = (Vec::new(), timed(message, 2)?);
        self.labels(message, &mut pairs)?;
        if pairs.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > 0xffff {
            return Err(DecodeError::malformed("the labels of an exemplar are longer than 64 KiB"));
        }
        Ok((time, Datum::Exemplar(Exemplar { labels: Labels::of(pairs), value })))
    }

    fn metadata(
        &mut self,
        message: &'a [u8],
        mut metric: &'a str,
        decoded: &mut Decoded,
    ) -> Result<(), DecodeError> {
        let (mut kind, mut help, mut unit) = (0, "", "");
        fields(message, |number, field| {
            match (self.version, number, field) {
                (_, 1, Field::Number(number)) => kind = number,
                (Version::V1, 2, Field::Bytes(bytes)) => metric = text(bytes)?,
                (Version::V1, 4, Field::Bytes(bytes)) => help = text(bytes)?,
                (Version::V1, 5, Field::Bytes(bytes)) => unit = text(bytes)?,
                (Version::V2, 3, Field::Number(number)) => help = self.symbol(number)?,
                (Version::V2, 4, Field::Number(number)) => unit = self.symbol(number)?,
                _ => {}
            }
            Ok(())
        })?;
        self.described = metric;
        if kind == 0 && help.is_empty() || metric.is_empty() {
            return Ok(());
        }
        let kind = TYPES.get(kind as usize).unwrap_or(&TYPES[0]).to_string();
        let metadata =
            Metadata { kind, help: format!("{help:.1000}"), unit: format!("{unit:.20}") };
        decoded.push(Labels::of([(NAME, metric)]).view(), 0, &Datum::Metadata(Box::new(metadata)))
    }
}

/// Reads the labels at the start of a 1.0 series while they are shorter than 128 bytes, and returns the other fields.
/// The keys and lengths of such labels are ASCII, so one UTF-8 check covers all of them.
fn short_labels<'a>(message: &'a [u8], pairs: &mut Pairs<'a>) -> &'a [u8] {
    let mut end = 0;
    while let Some([0x0a, length @ ..0x80, ..]) = message.get(end..) {
        end += 2 + usize::from(*length);
    }
    let Some(Ok(mut labels)) = message.get(..end).map(str::from_utf8) else { return message };
    while pairs.len() < MAX_LABELS
        && let Some((label, rest)) = short_field(labels, 0x0a)
        && let Some((name, label)) = short_field(label, 0x0a)
        && let Some((value, "")) = short_field(label, 0x12)
    {
        pairs.push((name, value));
        labels = rest;
    }
    &message[end - labels.len()..]
}

/// Splits off a field with this key and a length of one byte.
#[inline]
fn short_field(text: &str, key: u8) -> Option<(&str, &str)> {
    match *text.as_bytes() {
        [found, length @ ..0x80, ..] if found == key => {
            text.get(2..)?.split_at_checked(length.into())
        }
        _ => None,
    }
}

fn pair(message: &[u8]) -> Result<(&str, &str), DecodeError> {
    let mut pair = ("", "");
    fields(message, |number, field| {
        match (number, field) {
            (1, Field::Bytes(name)) => pair.0 = text(name)?,
            (2, Field::Bytes(value)) => pair.1 = text(value)?,
            _ => {}
        }
        Ok(())
    })?;
    Ok(pair)
}

/// Reads a value from field `first`, and its timestamp from the next field.
fn timed(message: &[u8], first: u64) -> Result<(i64, f64), DecodeError> {
    let mut found = (0, 0.0);
    fields(message, |number, field| {
        match field {
            Field::Double(value) if number == first => found.1 = value,
            Field::Number(time) if number == first + 1 => found.0 = time.cast_signed(),
            _ => {}
        }
        Ok(())
    })?;
    Ok(found)
}
