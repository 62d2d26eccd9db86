"""The parts of ci/coverage."""
