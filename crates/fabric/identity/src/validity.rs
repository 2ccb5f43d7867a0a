//! The validity period of a certificate, and its DER encoding.

use der::{Decode, Encode, Sequence};

use crate::asn1::Time;

const MINUTE: i64 = 60;
const DAY: i64 = 86_400;

/// The validity period of a certificate, in Unix time. Both ends are inclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Validity {
    /// The first second in which the certificate is valid.
    pub not_before: i64,
    /// The last second in which the certificate is valid.
    pub not_after: i64,
}

/// The state of a certificate at a given time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValidityState {
    /// The certificate is not valid yet, because of clock skew or a future start date.
    NotYet,
    /// The time is within the validity period.
    Valid,
    /// The validity period has ended.
    Expired,
}

impl Validity {
    /// The lifetime that `cryptogen` gives every certificate: ten years, not counting leap days.
    pub const CRYPTOGEN_DAYS: i64 = 3650;

    /// Returns a period of `days` days that starts at `not_before`, or `None` on overflow.
    #[must_use]
    pub fn days(not_before: i64, days: i64) -> Option<Self> {
        // Keep the multiplication from overflowing. `i64::MAX` seconds are 106,751,991,167,300 days.
        if days.unsigned_abs() > 100_000_000_000_000 {
            return None;
        }
        let not_after = not_before.checked_add(days * DAY)?;
        Some(Self {
            not_before,
            not_after,
        })
    }

    /// Returns the period that `cryptogen` would use at `now`, or `None` on overflow.
    ///
    /// The start is `now` rounded to the nearest minute (30 seconds round up), minus five minutes. The period lasts 3,650 days.
    #[must_use]
    pub fn cryptogen(now: i64) -> Option<Self> {
        let nearest = now.checked_add(MINUTE / 2)?;
        let start = nearest
            .checked_sub(nearest.rem_euclid(MINUTE))?
            .checked_sub(5 * MINUTE)?;
        Self::days(start, Self::CRYPTOGEN_DAYS)
    }

    /// Returns the state of the certificate at `now`. Both ends of the period are inclusive.
    #[must_use]
    pub const fn at(&self, now: i64) -> ValidityState {
        if now < self.not_before {
            ValidityState::NotYet
        } else if now > self.not_after {
            ValidityState::Expired
        } else {
            ValidityState::Valid
        }
    }

    /// Returns the seconds from `now` until expiry. The result is negative after expiry.
    #[must_use]
    pub const fn left(&self, now: i64) -> i64 {
        self.not_after.saturating_sub(now)
    }

    /// Encodes the period. Returns `None` if it ends before it starts or is outside the years 0 to 9999.
    pub(crate) fn write(&self) -> Option<Vec<u8>> {
        if self.not_after < self.not_before {
            return None;
        }
        let fields = ValidityFields {
            not_before: Time::from_unix(self.not_before)?,
            not_after: Time::from_unix(self.not_after)?,
        };
        fields.to_der().ok()
    }

    /// Decodes a period.
    pub(crate) fn read(bytes: &[u8]) -> der::Result<Self> {
        let fields = ValidityFields::from_der(bytes)?;
        Ok(Self {
            not_before: fields.not_before.to_unix()?,
            not_after: fields.not_after.to_unix()?,
        })
    }
}

/// `Validity` of RFC 5280, 4.1.
#[derive(Sequence)]
struct ValidityFields {
    not_before: Time,
    not_after: Time,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cryptogen_rounds_to_the_minute_and_goes_back_five() {
        // 2026-11-20 17:26:00.
        let minute = 1_795_195_560;
        for (now, start) in [
            (minute, minute - 300),
            (minute + 29, minute - 300),
            (minute + 30, minute - 240),
            (minute - 30, minute - 300),
            (minute - 31, minute - 360),
        ] {
            let validity = Validity::cryptogen(now).unwrap();
            assert_eq!(validity.not_before, start);
            assert_eq!(validity.not_after - start, 315_360_000);
        }
        assert_eq!(Validity::cryptogen(i64::MAX), None);
        assert_eq!(Validity::cryptogen(i64::MIN), None);
        assert_eq!(Validity::days(0, i64::MAX), None);
    }

    #[test]
    fn both_ends_belong_to_it() {
        let validity = Validity {
            not_before: 10,
            not_after: 20,
        };
        for (now, state) in [
            (9, ValidityState::NotYet),
            (10, ValidityState::Valid),
            (20, ValidityState::Valid),
            (21, ValidityState::Expired),
        ] {
            assert_eq!(validity.at(now), state);
        }
        assert_eq!((validity.left(15), validity.left(25)), (5, -5));
        let backwards = Validity {
            not_before: 20,
            not_after: 10,
        };
        assert_eq!(backwards.write(), None);
    }
}
