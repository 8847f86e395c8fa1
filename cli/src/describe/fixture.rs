//! The kinds of check that the tests describe.

use kit::descriptions;
use model::{Kinds, kind::Kind};

const DESCRIPTIONS: [Kind; 3] =
    descriptions(&[checks::host::KIND, checks::tls::KIND, checks::exec::KIND]);

pub(super) const KINDS: Kinds = Kinds::new(&DESCRIPTIONS);
