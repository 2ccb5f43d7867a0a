//! X.509 times from the year 0 to 9999, as Unix time.
//!
//! `der::DateTime` cannot represent dates before 1970. Such dates are therefore moved 2,000 years forward during the conversion. This is
//! safe because the Gregorian calendar repeats every 400 years.

use core::time::Duration;

use der::asn1::{Any, AnyRef, GeneralizedTime};
use der::{Choice, DateTime, Decode, EncodeValue, Length, Reader, Tag, Tagged, Writer};

const SHIFT_YEARS: u16 = 2000;
/// The length of 2,000 years in seconds: five 400-year cycles of 146,097 days each.
const SHIFT_SECONDS: i64 = 5 * 146_097 * 86_400;

/// A `UTCTime` or a `GeneralizedTime`.
pub struct Time(Any);

impl Time {
    /// Uses `UTCTime` from 1950 to 2049 (RFC 5280, 4.1.2.5). Returns `None` outside the years 0 to 9999.
    pub fn from_unix(seconds: i64) -> Option<Self> {
        let (seconds, shift) = if seconds < 0 {
            (seconds + SHIFT_SECONDS, SHIFT_YEARS)
        } else {
            (seconds, 0)
        };
        let date =
            DateTime::from_unix_duration(Duration::from_secs(seconds.try_into().ok()?)).ok()?;
        let (tag, year, digits) = match date.year().checked_sub(shift)? {
            year @ 1950..2050 => (Tag::UtcTime, year % 100, 2),
            year => (Tag::GeneralizedTime, year, 4),
        };
        let text = format!(
            "{year:0digits$}{:02}{:02}{:02}{:02}{:02}Z",
            date.month(),
            date.day(),
            date.hour(),
            date.minutes(),
            date.seconds()
        );
        Any::new(tag, text.into_bytes()).ok().map(Self)
    }

    /// Returns the Unix time. Fails if the date does not exist or is not in the form that RFC 5280 requires.
    pub fn to_unix(&self) -> der::Result<i64> {
        let century: &[u8] = match (self.0.tag(), self.0.value()) {
            (Tag::UtcTime, [b'5'..=b'9', ..]) => b"19",
            (Tag::UtcTime, _) => b"20",
            _ => b"",
        };
        let mut text = [century, self.0.value()].concat();
        let shift = if let [millennium @ (b'0' | b'1'), ..] = text.as_mut_slice() {
            *millennium += 2;
            SHIFT_SECONDS
        } else {
            0
        };
        let time: GeneralizedTime = AnyRef::new(Tag::GeneralizedTime, &text)?.decode_as()?;
        Ok(i64::try_from(time.to_unix_duration().as_secs())? - shift)
    }
}

impl Choice<'_> for Time {
    fn can_decode(tag: Tag) -> bool {
        matches!(tag, Tag::UtcTime | Tag::GeneralizedTime)
    }
}

impl<'a> Decode<'a> for Time {
    type Error = der::Error;

    fn decode<R: Reader<'a>>(reader: &mut R) -> der::Result<Self> {
        let element = AnyRef::decode(reader)?;
        if !Self::can_decode(element.tag()) {
            return Err(element.tag().unexpected_error(None).into());
        }
        Ok(Self(element.into()))
    }
}

impl Tagged for Time {
    fn tag(&self) -> Tag {
        self.0.tag()
    }
}

impl EncodeValue for Time {
    fn value_len(&self) -> der::Result<Length> {
        self.0.value_len()
    }

    fn encode_value(&self, writer: &mut impl Writer) -> der::Result<()> {
        self.0.encode_value(writer)
    }
}

#[cfg(test)]
mod tests {
    use der::Encode;

    use super::*;

    /// 0000-01-01 00:00:00.
    const FIRST: i64 = -62_167_219_200;
    /// 9999-12-31 23:59:59.
    const LAST: i64 = 253_402_300_799;

    #[test]
    fn the_year_selects_the_type() {
        for (seconds, tag, expected) in [
            (0, Tag::UtcTime, "700101000000Z"),
            (951_827_696, Tag::UtcTime, "000229123456Z"),
            (-1, Tag::UtcTime, "691231235959Z"),
            (-631_152_000, Tag::UtcTime, "500101000000Z"),
            (-631_152_001, Tag::GeneralizedTime, "19491231235959Z"),
            (2_524_607_999, Tag::UtcTime, "491231235959Z"),
            (2_524_608_000, Tag::GeneralizedTime, "20500101000000Z"),
            (FIRST, Tag::GeneralizedTime, "00000101000000Z"),
            (LAST, Tag::GeneralizedTime, "99991231235959Z"),
        ] {
            let time = Time::from_unix(seconds).unwrap();
            assert_eq!((time.tag(), time.0.value()), (tag, expected.as_bytes()));
            assert_eq!(time.to_unix(), Ok(seconds));
        }
        for seconds in [LAST + 1, FIRST - 1, i64::MIN, i64::MAX] {
            assert!(Time::from_unix(seconds).is_none());
        }
    }

    #[test]
    fn times_round_trip_in_every_year() {
        for seconds in (FIRST..=LAST).step_by(9_999_991) {
            let bytes = Time::from_unix(seconds).unwrap().to_der().unwrap();
            assert_eq!(Time::from_der(&bytes).unwrap().to_unix(), Ok(seconds));
        }
    }

    #[test]
    fn invalid_times_are_rejected() {
        for (tag, text) in [
            (Tag::UtcTime, "230229000000Z"),
            (Tag::UtcTime, "231301000000Z"),
            (Tag::UtcTime, "230001000000Z"),
            (Tag::UtcTime, "230100000000Z"),
            (Tag::UtcTime, "230101240000Z"),
            (Tag::UtcTime, "230101006000Z"),
            (Tag::UtcTime, "230101000060Z"),
            (Tag::UtcTime, "2301010000Z"),
            (Tag::UtcTime, "230101000000+0100"),
            (Tag::UtcTime, "23010100000 Z"),
            (Tag::GeneralizedTime, "19000229000000Z"),
            (Tag::GeneralizedTime, "20500101000000.5Z"),
            (Tag::GeneralizedTime, ""),
            (Tag::OctetString, "230101000000Z"),
        ] {
            let bytes = AnyRef::new(tag, text.as_bytes()).unwrap().to_der().unwrap();
            let seconds = Time::from_der(&bytes).and_then(|time| time.to_unix());
            assert!(seconds.is_err(), "{text}");
        }
    }
}
