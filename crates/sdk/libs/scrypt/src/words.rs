//! A scalar implementation of scryptROMix for a single lane.

use core::mem::swap;

/// 64 bytes, as little-endian words.
pub type Block = [u32; 16];

/// Reads a block from little-endian bytes.
pub fn read(bytes: &[u8; 64]) -> Block {
    let mut block = [0; 16];
    for (word, bytes) in block.iter_mut().zip(bytes.as_chunks::<4>().0) {
        *word = u32::from_le_bytes(*bytes);
    }
    block
}

/// Writes a block as little-endian bytes: the reverse of [`read`].
pub fn write(block: &Block, bytes: &mut [u8; 64]) {
    for (bytes, word) in bytes.as_chunks_mut::<4>().0.iter_mut().zip(block) {
        *bytes = word.to_le_bytes();
    }
}

/// Mixes a lane in place (scryptROMix). The scratch buffer (`other`) has the same length as `lane`. `table` has room for `n` lanes.
pub fn ro_mix(lane: &mut [Block], other: &mut [Block], table: &mut Vec<Block>, n: usize) {
    let length = lane.len();
    let (mut from, mut to) = (lane, other);
    table.clear();
    for _ in 0..n {
        table.extend_from_slice(from);
        block_mix(from, to);
        swap(&mut from, &mut to);
    }
    for _ in 0..n {
        let start = integerify(from) & (n - 1);
        let row = table.iter().skip(start * length);
        for (block, row) in from.iter_mut().zip(row) {
            for (word, other) in block.iter_mut().zip(row) {
                *word ^= other;
            }
        }
        block_mix(from, to);
        swap(&mut from, &mut to);
    }
    // The two buffers were swapped an even number of times, so the result is now in `lane`.
}

/// Returns the first word of the last block (Integerify). The second word would only matter for n above 2^32.
fn integerify(lane: &[Block]) -> usize {
    let word = lane.last().and_then(|block| block.first());
    word.and_then(|word| usize::try_from(*word).ok())
        .unwrap_or_default()
}

/// Runs scryptBlockMix. Even-numbered blocks go to the first half of the output (`to`), and odd-numbered blocks to the second half.
fn block_mix(from: &[Block], to: &mut [Block]) {
    let Some(mut last) = from.last() else {
        return;
    };
    let (front, back) = to.split_at_mut(from.len() / 2);
    let (pairs, _) = from.as_chunks::<2>();
    for (([even, odd], front), back) in pairs.iter().zip(front).zip(back) {
        step(last, even, front);
        step(front, odd, back);
        last = back;
    }
}

/// Applies Salsa20/8 to the XOR of two blocks.
// Do not inline this function. With four inlined copies in one caller, the compiler runs out of registers.
#[inline(never)]
pub fn step(last: &Block, block: &Block, out: &mut Block) {
    let mut sum = *last;
    for (word, other) in sum.iter_mut().zip(block) {
        *word ^= other;
    }
    let mut x = sum;
    for _ in 0..4 {
        double_round(&mut x);
    }
    for ((out, word), other) in out.iter_mut().zip(x).zip(sum) {
        *out = word.wrapping_add(other);
    }
}

macro_rules! quarter_rounds {
    ($x:ident: $($a:literal $b:literal $c:literal $d:literal),+) => {
        $(
            $x[$b] ^= $x[$a].wrapping_add($x[$d]).rotate_left(7);
            $x[$c] ^= $x[$b].wrapping_add($x[$a]).rotate_left(9);
            $x[$d] ^= $x[$c].wrapping_add($x[$b]).rotate_left(13);
            $x[$a] ^= $x[$d].wrapping_add($x[$c]).rotate_left(18);
        )+
    };
}

/// Runs a double round of Salsa20: columns, then rows.
#[inline]
fn double_round(x: &mut Block) {
    quarter_rounds!(x: 0 4 8 12, 5 9 13 1, 10 14 2 6, 15 3 7 11);
    quarter_rounds!(x: 0 1 2 3, 5 6 7 4, 10 11 8 9, 15 12 13 14);
}
