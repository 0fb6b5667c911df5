"""The notices of one statement on the PostgreSQL port."""
from typing import Any


def notices_of(session: Any, statement: str) -> str:
    heard: list[str] = []

    def hear(notice: Any) -> None:
        heard.append(notice.message_primary)
    session.add_notice_handler(hear)
    session.execute(statement)
    session.remove_notice_handler(hear)
    return " ".join(heard)
