//! Places nodes on a ring, so that every connection is visible as a chord. The nodes of a group are adjacent, with a gap before the
//! next group. The layout is deterministic, so the dashboard and exported files show the same positions.

use serde::Serialize;

/// The width and height of the drawing.
pub const SIZE: f64 = 1000.0;

/// The radius of the ring. The remaining space is for labels.
const RADIUS: f64 = 320.0;

/// The gap between two groups, as a fraction of the distance between two nodes.
const GAP: f64 = 0.6;

/// The position of a node in the drawing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct Place {
    /// The distance from the left edge.
    pub x: f64,
    /// The distance from the top edge.
    pub y: f64,
    /// The direction of the node's label, in degrees clockwise from the right.
    pub angle: f64,
}

/// Returns the positions of all nodes, given the number of nodes in each group.
pub fn ring(groups: &[usize]) -> Vec<Place> {
    let count = |number: usize| f64::from(u32::try_from(number).unwrap_or(u32::MAX));
    let total: usize = groups.iter().sum();
    if total == 1 {
        let middle = SIZE / 2.0;
        return vec![Place {
            x: middle,
            y: middle,
            angle: 90.0,
        }];
    }
    let gap = if groups.len() > 1 { GAP } else { 0.0 };
    let slots = count(total) + gap * count(groups.len());
    let mut places = Vec::with_capacity(total);
    // The first group begins at the top of the ring.
    let mut slot = 0.0;
    for size in groups {
        for _ in 0..*size {
            places.push(place(slot / slots));
            slot += 1.0;
        }
        slot += gap;
    }
    places
}

/// Returns the position at a fraction of the way around the ring, starting from the top.
fn place(part: f64) -> Place {
    let angle = part * 360.0 - 90.0;
    let (sin, cos) = angle.to_radians().sin_cos();
    let rounded = |number: f64| (number * 10.0).round() / 10.0;
    Place {
        x: rounded(SIZE / 2.0 + RADIUS * cos),
        y: rounded(SIZE / 2.0 + RADIUS * sin),
        angle: rounded(angle),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_stand_on_a_ring_and_groups_apart() {
        let at = |places: &[Place], index: usize| (places[index].x, places[index].y);
        let four = ring(&[4]);
        assert_eq!(at(&four, 0), (500.0, 180.0), "the first is above");
        assert_eq!(at(&four, 1), (820.0, 500.0), "then clockwise");
        assert_eq!(at(&four, 3), (180.0, 500.0));
        let two_groups = ring(&[2, 2]);
        let angle = |from: usize| two_groups[from + 1].angle - two_groups[from].angle;
        assert!(angle(1) > angle(0) + 30.0, "{two_groups:?}");
        assert_eq!(at(&ring(&[1]), 0), (500.0, 500.0));
        assert!(ring(&[]).is_empty());
    }
}
