//! Writes words of the commands that messages suggest.

/// Returns `word` so that a POSIX shell reads it as one word, and expands nothing in it.
pub fn quoted(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "@._-:/".contains(letter);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_from_a_node_stays_one_word_of_a_command() {
        assert_eq!(quoted("app@10.0.0.1"), "app@10.0.0.1");
        assert_eq!(quoted("a@$(b)'c"), r"'a@$(b)'\''c'");
        assert_eq!(quoted(""), "''");
    }
}
