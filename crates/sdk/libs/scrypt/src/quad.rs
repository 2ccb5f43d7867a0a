//! Four 32-bit words, two from each of two lanes. The type is a 128-bit vector in WebAssembly and an array elsewhere.
//!
//! Plugins are compiled for each architecture's baseline CPU, on which a vector shuffle is a slow function call. This module therefore
//! uses only additions, shifts and bitwise operations, which take one instruction each. The array version computes the same results,
//! for tests on other targets.

#[cfg(not(target_arch = "wasm32"))]
pub use array::Quad;
#[cfg(target_arch = "wasm32")]
pub use vector::Quad;

#[cfg(target_arch = "wasm32")]
mod vector {
    use core::arch::wasm32::{
        i32x4_add, i32x4_shl, i64x2_shl, u32x4_shr, u64x2, u64x2_extract_lane, u64x2_shr, v128,
        v128_and, v128_or, v128_xor,
    };

    /// Four 32-bit words: two from the first lane, followed by two from the second lane.
    #[derive(Debug, Clone, Copy)]
    pub struct Quad(v128);

    impl Quad {
        /// Creates a `Quad` from two `u64` values, one for each lane. Each value holds two 32-bit words, with the first word in the low
        /// half.
        #[inline]
        pub const fn new(one: u64, other: u64) -> Self {
            Self(u64x2(one, other))
        }

        /// Returns the words of the first lane.
        #[inline]
        #[target_feature(enable = "simd128")]
        pub fn one(self) -> u64 {
            u64x2_extract_lane::<0>(self.0)
        }

        /// Returns the words of the second lane.
        #[inline]
        #[target_feature(enable = "simd128")]
        pub fn other(self) -> u64 {
            u64x2_extract_lane::<1>(self.0)
        }

        /// Adds word by word, wrapping on overflow.
        #[inline]
        #[target_feature(enable = "simd128")]
        pub fn plus(self, with: Self) -> Self {
            Self(i32x4_add(self.0, with.0))
        }

        /// Returns the bitwise XOR.
        #[inline]
        #[target_feature(enable = "simd128")]
        pub fn xor(self, with: Self) -> Self {
            Self(v128_xor(self.0, with.0))
        }

        /// Returns the bitwise AND.
        #[inline]
        #[target_feature(enable = "simd128")]
        pub fn and(self, with: Self) -> Self {
            Self(v128_and(self.0, with.0))
        }

        /// Rotates each word of the argument (`with`) left by `BITS`, and returns the XOR of the result and `self`.
        // WebAssembly has no vector rotate instruction, so use two shifts. The two shifted values share no bits, so XOR can combine them.
        #[inline]
        #[target_feature(enable = "simd128")]
        pub fn xor_rotated<const BITS: u32>(self, with: Self) -> Self {
            let left = v128_xor(self.0, i32x4_shl(with.0, BITS));
            Self(v128_xor(left, u32x4_shr(with.0, 32 - BITS)))
        }

        /// Returns, for each lane, the second word of `self` followed by the first word of `next`.
        #[inline]
        #[target_feature(enable = "simd128")]
        pub fn then(self, next: Self) -> Self {
            Self(v128_or(u64x2_shr(self.0, 32), i64x2_shl(next.0, 32)))
        }
    }
}

#[cfg(not(target_arch = "wasm32"))]
mod array {
    /// Four 32-bit words: two from the first lane, followed by two from the second lane.
    #[derive(Debug, Clone, Copy)]
    pub struct Quad([u64; 2]);

    impl Quad {
        /// Creates a `Quad` from two `u64` values, one for each lane. Each value holds two 32-bit words, with the first word in the low
        /// half.
        #[inline]
        pub const fn new(one: u64, other: u64) -> Self {
            Self([one, other])
        }

        /// Returns the words of the first lane.
        #[inline]
        pub fn one(self) -> u64 {
            let [one, _] = self.0;
            one
        }

        /// Returns the words of the second lane.
        #[inline]
        pub fn other(self) -> u64 {
            let [_, other] = self.0;
            other
        }

        /// Adds word by word, wrapping on overflow.
        #[inline]
        pub fn plus(self, with: Self) -> Self {
            self.by_words(with, u32::wrapping_add)
        }

        /// Returns the bitwise XOR.
        #[inline]
        pub fn xor(self, with: Self) -> Self {
            self.by_lanes(with, |lane, with| lane ^ with)
        }

        /// Returns the bitwise AND.
        #[inline]
        pub fn and(self, with: Self) -> Self {
            self.by_lanes(with, |lane, with| lane & with)
        }

        /// Rotates each word of the argument (`with`) left by `BITS`, and returns the XOR of the result and `self`.
        #[inline]
        pub fn xor_rotated<const BITS: u32>(self, with: Self) -> Self {
            self.by_words(with, |word, with| word ^ with.rotate_left(BITS))
        }

        /// Returns, for each lane, the second word of `self` followed by the first word of `next`.
        #[inline]
        pub fn then(self, next: Self) -> Self {
            self.by_lanes(next, |lane, next| lane >> 32 | next << 32)
        }

        #[inline]
        fn by_lanes(self, with: Self, join: impl Fn(u64, u64) -> u64) -> Self {
            let ([one, other], [with_one, with_other]) = (self.0, with.0);
            Self([join(one, with_one), join(other, with_other)])
        }

        #[inline]
        #[allow(clippy::cast_possible_truncation, reason = "words are what is wanted")]
        fn by_words(self, with: Self, join: impl Fn(u32, u32) -> u32) -> Self {
            self.by_lanes(with, |lane, with| {
                let low = join(lane as u32, with as u32);
                let high = join((lane >> 32) as u32, (with >> 32) as u32);
                u64::from(low) | u64::from(high) << 32
            })
        }
    }
}

impl Default for Quad {
    fn default() -> Self {
        Self::new(0, 0)
    }
}
