"""The parts of ci/mutate. README.md has them in reading order."""
