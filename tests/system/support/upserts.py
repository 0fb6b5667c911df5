"""The check that both ports refuse a change with the same advice."""
import json

from support.postgres import driver


def failure(session, statement, values=None):
    try:
        session.execute(statement, values)
    except driver().Error as error:
        return error.sqlstate, error.diag.message_primary
    raise AssertionError(statement)


def check_refused(server, session, statement, sqlstate, advice):
    got, message = failure(session, statement)
    assert got == sqlstate and advice in message, (statement, got, message)
    status, _, answer = server.sql_answer(statement)
    assert 400 <= status < 500 and json.loads(answer)["detail"] == message, (statement, status, answer)
