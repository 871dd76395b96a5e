"""The Python code that the commands in scripts/ and the tests share. See docs/testing.md."""
