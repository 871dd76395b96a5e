"""The Python code that the commands in scripts/ and the tests share. See scripts/README.md."""
