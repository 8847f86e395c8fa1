//! Properties for the fuzzers. Each holds for any input.

use link::{
    protocol::{Record, SeriesReport},
    spool::block::{self, Blocks},
};
use model::WallTime;

/// A valid block is found after any damage, and after a block with any content.
pub fn segment(bytes: &[u8]) {
    let record = Record::Series { target: Vec::new(), at: WallTime(1), report: SeriesReport::Down };
    let valid = block::encode(std::slice::from_ref(&record)).0.concat();
    for before in [bytes, &block::seal(bytes)] {
        let segment = [before, &valid].concat();
        assert_eq!(Blocks::<Record>::new(&segment).flatten().last().as_ref(), Some(&record));
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_property_holds_for_the_corpus_and_its_mutations() {
        mutate::short("agent_spool", 1_000, super::segment);
    }
}
