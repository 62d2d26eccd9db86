// Written by `ci/coverage --campaign MINUTES`.
