//! scryptROMix for two lanes in parallel, in vectors.
//!
//! Each vector holds two words of each lane, so four words of a lane span two vectors. Rotating the four words by two positions swaps
//! the vectors, and rotating by one position needs shifts. A block's words are stored by the diagonals of its matrix, which is the
//! order that the Salsa20 rounds use. They are reordered once at the start and once at the end.

use core::hint::black_box;
use core::mem::swap;
use core::sync::atomic::{Ordering, compiler_fence};

use crate::quad::Quad;
use crate::words;

/// Two scrypt blocks, one from each lane. A block is a 4x4 matrix of words. Each array element holds one diagonal of both matrices, in two
/// vectors.
pub type LanePair = [[Quad; 2]; 4];

/// The blocks of two lanes, wiped on drop.
// `zeroize` is not used, because it would make a function call for each vector.
pub struct TwoLanes(pub Vec<LanePair>);

impl Drop for TwoLanes {
    fn drop(&mut self) {
        wipe(&mut self.0);
    }
}

#[cfg_attr(target_arch = "wasm32", target_feature(enable = "simd128"))]
fn wipe(pairs: &mut [LanePair]) {
    pairs.fill(LanePair::default());
    // Pass the zeroed blocks to `black_box`. The compiler must assume that it reads them, and so cannot optimize the zeroing away.
    black_box(pairs);
    compiler_fence(Ordering::SeqCst);
}

/// Reads a block of each lane from little-endian bytes.
pub fn read(one: &[u8; 64], other: &[u8; 64]) -> LanePair {
    let mut pair = LanePair::default();
    let [ones, others] = [one, other].map(|bytes| diagonals(words::read(bytes)));
    let pairs = ones.into_iter().zip(others);
    for (quad, (one, other)) in pair.as_flattened_mut().iter_mut().zip(pairs) {
        *quad = Quad::new(one, other);
    }
    pair
}

/// Writes the blocks as little-endian bytes: the reverse of [`read`].
#[cfg_attr(target_arch = "wasm32", target_feature(enable = "simd128"))]
pub fn write(pair: &LanePair, one: &mut [u8; 64], other: &mut [u8; 64]) {
    let (mut ones, mut others) = ([0; 8], [0; 8]);
    let pairs = ones.iter_mut().zip(&mut others);
    for (quad, (one, other)) in pair.as_flattened().iter().zip(pairs) {
        (*one, *other) = (quad.one(), quad.other());
    }
    words::write(&rows(ones), one);
    words::write(&rows(others), other);
}

/// Reorders a block's words by diagonal and packs them in pairs.
fn diagonals(block: words::Block) -> [u64; 8] {
    let [
        a0,
        a1,
        a2,
        a3,
        b0,
        b1,
        b2,
        b3,
        c0,
        c1,
        c2,
        c3,
        d0,
        d1,
        d2,
        d3,
    ] = block.map(u64::from);
    [
        a0 | b1 << 32,
        c2 | d3 << 32,
        b0 | c1 << 32,
        d2 | a3 << 32,
        c0 | d1 << 32,
        a2 | b3 << 32,
        d0 | a1 << 32,
        b2 | c3 << 32,
    ]
}

/// Restores a block from its diagonals.
#[allow(clippy::cast_possible_truncation, reason = "words are what is wanted")]
fn rows(diagonals: [u64; 8]) -> words::Block {
    let [
        [a0, b1],
        [c2, d3],
        [b0, c1],
        [d2, a3],
        [c0, d1],
        [a2, b3],
        [d0, a1],
        [b2, c3],
    ] = diagonals.map(|pair| [pair as u32, (pair >> 32) as u32]);
    [
        a0, a1, a2, a3, b0, b1, b2, b3, c0, c1, c2, c3, d0, d1, d2, d3,
    ]
}

/// Mixes two lanes in place (scryptROMix). The scratch buffer (`other`) has the same length as `lanes`. `table` has room for `n` times
/// that length.
#[cfg_attr(target_arch = "wasm32", target_feature(enable = "simd128"))]
pub fn ro_mix(lanes: &mut [LanePair], other: &mut [LanePair], table: &mut [LanePair], n: usize) {
    let length = lanes.len();
    let mut rows = table.chunks_exact_mut(length);
    let Some(mut row) = rows.next() else {
        return;
    };
    row.copy_from_slice(lanes);
    for next in rows {
        block_mix(row.last(), row.iter().copied(), next);
        row = next;
    }
    block_mix(row.last(), row.iter().copied(), lanes);

    // Create two bit masks, each of which selects one lane's half of a table row. They are needed because a row holds blocks of both lanes,
    // but each lane reads a different row. `black_box` hides the masks from the compiler, which would otherwise emit a slow shuffle
    // instruction.
    let (ones, others) = black_box((Quad::new(u64::MAX, 0), Quad::new(0, u64::MAX)));
    let (mut from, mut to) = (lanes, other);
    for _ in 0..n {
        let (one, other) = match from.last() {
            Some(last) => integerify(last),
            None => (0, 0),
        };
        let row = |place: usize| {
            let start = (place & (n - 1)) * length;
            table.get(start..start + length).unwrap_or_default()
        };
        let blocks = from.iter().zip(row(one)).zip(row(other));
        let blocks = blocks.map(|((block, row), other_row)| {
            let mut block = *block;
            let both = row.as_flattened().iter().zip(other_row.as_flattened());
            for (quad, (one, other)) in block.as_flattened_mut().iter_mut().zip(both) {
                *quad = quad.xor(one.and(ones)).xor(other.and(others));
            }
            block
        });
        let last = blocks.clone().next_back();
        block_mix(last.as_ref(), blocks, to);
        swap(&mut from, &mut to);
    }
    // The two buffers were swapped an even number of times, so the result is now in `lanes`.
}

/// Returns the first word of each lane's block (Integerify). The second word would only matter for n above 2^32.
#[inline]
#[cfg_attr(target_arch = "wasm32", target_feature(enable = "simd128"))]
fn integerify([[quad, _], ..]: &LanePair) -> (usize, usize) {
    let place = |pair: u64| usize::try_from(pair & 0xffff_ffff).unwrap_or_default();
    (place(quad.one()), place(quad.other()))
}

/// Runs scryptBlockMix on `blocks`. The parameter `last` is the last of these blocks. Even-numbered blocks go to the first half of the
/// output (`to`), and odd-numbered blocks to the second half.
#[inline]
#[cfg_attr(target_arch = "wasm32", target_feature(enable = "simd128"))]
fn block_mix(
    last: Option<&LanePair>,
    mut blocks: impl Iterator<Item = LanePair>,
    to: &mut [LanePair],
) {
    let Some(mut last) = last.copied() else {
        return;
    };
    let (front, back) = to.split_at_mut(to.len() / 2);
    for (front, back) in front.iter_mut().zip(back) {
        let (Some(even), Some(odd)) = (blocks.next(), blocks.next()) else {
            return;
        };
        last = step(&last, &even);
        *front = last;
        last = step(&last, &odd);
        *back = last;
    }
}

/// Applies Salsa20/8 to the XOR of two blocks.
#[inline]
#[cfg_attr(target_arch = "wasm32", target_feature(enable = "simd128"))]
pub fn step(last: &LanePair, block: &LanePair) -> LanePair {
    let mut sum = *last;
    for (quad, with) in sum.as_flattened_mut().iter_mut().zip(block.as_flattened()) {
        *quad = quad.xor(*with);
    }
    let mut x = sum;
    // The rounds are written out instead of using a loop. Each loop iteration would check the sandbox's time limit and spill all vectors
    // to memory.
    double_round(&mut x);
    double_round(&mut x);
    double_round(&mut x);
    double_round(&mut x);
    for (quad, sum) in x.as_flattened_mut().iter_mut().zip(sum.as_flattened()) {
        *quad = quad.plus(*sum);
    }
    x
}

/// Runs a double round of Salsa20: columns, then rows.
#[inline]
#[cfg_attr(target_arch = "wasm32", target_feature(enable = "simd128"))]
fn double_round([a, b, c, d]: &mut LanePair) {
    quarter::<7>(b, a, d);
    quarter::<9>(c, b, a);
    quarter::<13>(d, c, b);
    quarter::<18>(a, d, c);
    (*b, *c, *d) = (rotate_by_three(b), rotate_by_two(c), rotate_by_one(d));
    quarter::<7>(d, a, b);
    quarter::<9>(c, d, a);
    quarter::<13>(b, c, d);
    quarter::<18>(a, b, c);
    (*b, *c, *d) = (rotate_by_one(b), rotate_by_two(c), rotate_by_three(d));
}

/// Runs one of the four steps of a quarter round, on all four columns or rows.
#[inline]
#[cfg_attr(target_arch = "wasm32", target_feature(enable = "simd128"))]
fn quarter<const BITS: u32>(to: &mut [Quad; 2], [a, c]: &[Quad; 2], [b, d]: &[Quad; 2]) {
    let [first, second] = *to;
    *to = [
        first.xor_rotated::<BITS>(a.plus(*b)),
        second.xor_rotated::<BITS>(c.plus(*d)),
    ];
}

/// Rotates a diagonal's words one position toward the front.
#[inline]
#[cfg_attr(target_arch = "wasm32", target_feature(enable = "simd128"))]
fn rotate_by_one([first, second]: &[Quad; 2]) -> [Quad; 2] {
    [first.then(*second), second.then(*first)]
}

/// Rotates a diagonal's words by two positions.
#[inline]
fn rotate_by_two([first, second]: &[Quad; 2]) -> [Quad; 2] {
    [*second, *first]
}

/// Rotates a diagonal's words three positions toward the front.
#[inline]
#[cfg_attr(target_arch = "wasm32", target_feature(enable = "simd128"))]
fn rotate_by_three(diagonal: &[Quad; 2]) -> [Quad; 2] {
    rotate_by_two(&rotate_by_one(diagonal))
}
