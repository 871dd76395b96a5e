"""The pages of scripts/update-reference. Each is a function that yields blocks of Markdown."""
