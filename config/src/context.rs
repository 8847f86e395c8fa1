//! Decoders for the sections that nodes and agents share.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use kit::sink::SinkKind;
use model::{
    Kinds, ResourceSpec,
    decode::{Fields, Problems, display_key, nearest},
    kind::{CustomType, Section, ValueType},
    selector::is_plain_value,
    spec::{Defaults, Origin, SpecDecoder},
};
use serde_json::{Map, Value};

use crate::{
    Omitted, Secret, Sink, expand_home, lints,
    location::{LocationTree, Source, Sources},
    resources, secrets, sinks,
};

/// The sections that belong to kinds of check, such as `commands`, by name.
pub type Sections = BTreeMap<&'static str, Map<String, Value>>;

/// The state of one call of [`crate::Document::decode`].
pub struct Context<'a> {
    /// Collects errors, which reject the configuration.
    pub problems: &'a Problems,
    /// Collects notes on settings that may be unintended.
    pub notes: &'a Problems,
    pub(crate) ineffective: &'a Problems,
    pub(crate) kinds: Kinds,
    pub(crate) locations: &'a LocationTree,
    pub(crate) sources: &'a Sources,
    pub(crate) base: &'a Path,
}

/// The settings that resources depend on.
#[derive(Debug, Clone, Copy)]
pub struct Scope<'a> {
    /// The name of the node or agent.
    pub node: &'a str,
    /// The region of resources that name none.
    pub region: Option<&'a str>,
    /// The result of [`Context::defaults`].
    pub defaults: &'a Defaults,
    /// The result of [`Context::secrets`].
    pub secrets: &'a BTreeMap<String, Secret>,
    /// The kinds that this build leaves out.
    pub omitted: Omitted<'a>,
    /// If true, also collects remarks, such as two checks of one target. This is slow for large configurations.
    pub lint: bool,
}

/// The declared resources.
#[derive(Debug)]
pub struct Resources {
    /// Resources and sources, in the order of the document.
    pub specs: Vec<ResourceSpec>,
    /// The sections that their checks refer to.
    pub sections: Sections,
}

impl Context<'_> {
    /// Resolves the path at a JSON pointer. A relative path in a file starts at the main file's directory, and one
    /// from a variable or flag at the working directory.
    #[must_use]
    pub fn path(&self, pointer: &str, written: &str) -> PathBuf {
        match self.sources.get(self.locations.find(pointer).location.source) {
            Source::File(_) => self.base.join(expand_home(written)),
            Source::Override(_) => expand_home(written),
        }
    }

    /// Returns the name of the file that has the value at a JSON pointer.
    #[must_use]
    pub fn file_of(&self, pointer: &str) -> &str {
        self.sources.name(self.locations.find(pointer).location.source)
    }

    /// Returns the files that the document was read from, including those of its dashboards.
    #[must_use]
    pub fn files(&self) -> Vec<PathBuf> {
        self.sources.files().map(PathBuf::from).collect()
    }

    /// Returns the directory of the main file.
    #[must_use]
    pub fn base(&self) -> &Path {
        self.base
    }

    /// Decodes `resources` and `sources` of a stored version. Each node checks their files and commands itself.
    pub fn stored_resources(
        &self,
        root: &mut Fields<'_>,
        decoder: &SpecDecoder<'_>,
        omitted: Omitted<'_>,
    ) -> Vec<ResourceSpec> {
        let path = |pointer: &str, written: &str| self.path(pointer, written);
        let specs = resources::decode(root, decoder, omitted, &path, &str::to_owned, self.problems);
        specs.into_iter().map(|(_, spec)| spec).collect()
    }

    /// Decodes `defaults`.
    pub fn defaults(&self, root: &mut Fields<'_>) -> Defaults {
        let fields = root.object("defaults");
        fields.map_or_else(Defaults::default, |fields| Defaults::decode(fields, self.problems))
    }

    /// Decodes `secrets`, and checks that their files are readable.
    pub fn secrets(&self, root: &mut Fields<'_>) -> BTreeMap<String, Secret> {
        secrets::decode(root, &|pointer, written| self.path(pointer, written))
    }

    /// Decodes `sinks`.
    pub fn sinks(
        &self,
        root: &mut Fields<'_>,
        kinds: &[SinkKind],
        omitted: Omitted<'_>,
    ) -> Vec<Sink> {
        sinks::decode(
            root,
            kinds,
            omitted,
            &|pointer, written| self.path(pointer, written),
            self.problems,
        )
    }

    /// Decodes `resources`, `sources` and the sections of the kinds of check.
    pub fn resources(&self, root: &mut Fields<'_>, scope: &Scope<'_>) -> Resources {
        let Self { kinds, problems, .. } = *self;
        let decoder = SpecDecoder {
            kinds,
            defaults: scope.defaults,
            origin: Origin::Config,
            node: scope.node,
            region: scope.region,
            secrets: &scope.secrets.keys().cloned().collect(),
        };
        let path = |pointer: &str, written: &str| self.path(pointer, written);
        let show = |pointer: &str| self.sources.show(self.locations.find(pointer).location);
        // Templates are already expanded; this marks the key as known.
        root.raw("templates");
        let specs = resources::decode(root, &decoder, scope.omitted, &path, &show, problems);
        let read = |section: &'static Section| {
            let value = root.raw(section.name);
            (section.name, value.map(|value| section.read(value, problems)).unwrap_or_default())
        };
        let sections = kinds.sections().map(read).collect();
        report_missing_entries(kinds, &specs, &sections, problems);
        lints::report_ineffective(kinds, &specs, self.ineffective);
        secrets::report_disallowed_origins(kinds, &specs, scope.secrets, self.ineffective);
        if scope.lint {
            lints::report_notes(kinds, &specs, scope.node, &show, self.notes);
        }
        Resources { specs: specs.into_iter().map(|(_, spec)| spec).collect(), sections }
    }
}

/// Reports checks that name an entry that is missing from their kind's section.
fn report_missing_entries(
    kinds: Kinds,
    specs: &[(String, ResourceSpec)],
    sections: &Sections,
    problems: &Problems,
) {
    for (pointer, spec) in specs.iter().filter(|(_, spec)| spec.probe_agent.is_none()) {
        let Some((section, key, name)) = kinds.entry(&spec.check) else { continue };
        let known = sections.get(section.name).into_iter().flatten();
        let known: Vec<&str> = known.map(|(name, _)| name.as_str()).collect();
        if !known.contains(&name.as_str()) {
            let pointer = format!("{pointer}/check/{}{key}", spec.check.kind());
            let hint = nearest(&name, &known);
            problems.report(
                pointer,
                format!("`{}:` has no `{}`{hint}", section.name, display_key(&name)),
            );
        }
    }
}

/// The type of a key that [`name`] decodes.
pub const NAME: ValueType = ValueType::Custom(&CustomType {
    read: |value| name(value).map(Value::from),
    schema: || crate::schema::name(""),
});

/// Decodes the name of a cluster, node, region, zone or source.
///
/// # Errors
/// The value is not valid as a label value.
pub fn name(value: &Value) -> Result<String, String> {
    value.as_str().filter(|name| !name.is_empty() && is_plain_value(name)).map(str::to_owned).ok_or_else(|| {
        "expected 1 to 63 characters of A-Z a-z 0-9 . _ -, starting and ending with a letter or digit; quote \
         numbers".to_owned()
    })
}
