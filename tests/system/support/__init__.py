"""What the system tests share with each other and with tests/interop, tests/bench and tests/packaging."""
