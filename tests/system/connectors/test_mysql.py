"""Mirrors of a real MariaDB. tests/interop/mysql_mirrors.py runs the same cases against MySQL."""
import pytest

from support import mysql_cases as cases, mysql_settings
from support.mysql import MariaDb, in_turn


def test_mariadb_values_are_the_same_through_a_copy_and_through_the_binlog():
    in_turn(MariaDb(), cases.types, cases.zero_dates, cases.keys_and_pieces)


@pytest.mark.costly
def test_mariadb_mirrors_hold_during_a_long_copy_and_a_large_transaction():
    in_turn(MariaDb(), cases.altered_during_a_copy, cases.large_transaction)


@pytest.mark.costly
def test_mariadb_mirrors_follow_migrations_and_cascades():
    in_turn(MariaDb(), cases.migrations, cases.killed_after_a_swap, cases.cascades, cases.late_visibility)


@pytest.mark.costly
def test_mariadb_events_that_cannot_be_applied_cause_a_copy():
    in_turn(MariaDb(), cases.unusual_events)


@pytest.mark.costly
def test_mariadb_with_another_history_is_followed_or_stops_the_source():
    cases.histories(MariaDb)


@pytest.mark.costly
def test_mariadb_tables_with_odd_names_keys_and_parents_say_what_to_do():
    in_turn(MariaDb(), cases.odd_tables, cases.hidden_parent)


@pytest.mark.costly
def test_mariadb_mirrors_are_behind_after_a_drop_and_after_a_restore():
    in_turn(MariaDb(), cases.dropped_and_created, cases.restored_weirhouse)


@pytest.mark.costly
def test_mariadb_statements_that_are_not_logged_cause_a_copy():
    cases.unlogged_changes(MariaDb)


@pytest.mark.costly
def test_mariadb_is_read_over_verified_tls():
    cases.verified_tls(MariaDb)


@pytest.mark.costly
def test_mariadb_is_told_each_setting_and_grant_that_it_lacks():
    cases.missing_settings(MariaDb)


@pytest.mark.costly
def test_mariadb_mirrors_do_not_depend_on_init_connect():
    mysql_settings.odd_sessions(MariaDb)


@pytest.mark.costly
def test_mariadb_tells_of_merged_keys_and_local_times_and_adds_null_columns_without_a_copy():
    in_turn(MariaDb(), mysql_settings.merged_keys, mysql_settings.local_times, mysql_settings.null_columns)


@pytest.mark.costly
def test_mariadb_as_a_broken_replica_causes_a_warning():
    mysql_settings.broken_replica(MariaDb)
