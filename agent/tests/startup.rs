//! Starts of the binary that must fail before it connects to anything.

#[cfg(test)]
mod tests {
    use std::{fs, path::Path, process::Command};

    /// Runs the agent in `directory` with this file, and returns its exit code and its error output.
    fn start(directory: &Path, yaml: &str, arguments: &[&str]) -> (Option<i32>, String) {
        fs::write(directory.join("agent.yaml"), yaml).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_bellwether-agent"));
        command.env_clear().current_dir(directory);
        command.envs(std::env::vars_os().filter(|(name, _)| name == "LLVM_PROFILE_FILE"));
        command.args(["--config", "agent.yaml", "--data-dir", "data"]).args(arguments);
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    }

    #[test]
    fn mistakes_exit_with_2_and_say_what_to_change() {
        let directory = tempfile::tempdir().unwrap();
        for (yaml, arguments, expected) in [
            ("", &[][..], "bellwether agent token create"),
            ("", &["--token", "abc"], "the token "),
            ("", &["--token-file", "missing"], "cannot read the token from missing"),
            ("allow:\n  files: [etc]", &[], "agent.yaml:2"),
        ] {
            let (code, error) = start(directory.path(), yaml, arguments);
            assert!(code == Some(2) && error.contains(expected), "{code:?}: {error}");
        }
    }

    #[test]
    fn unusable_data_directory_exits_with_1() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("data"), "").unwrap();
        let (code, error) = start(directory.path(), "", &[]);
        assert!(code == Some(1) && error.contains("--data-dir"), "{code:?}: {error}");
    }
}
