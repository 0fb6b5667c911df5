"""The pages of the manual, and their blocks of code."""
import glob
import os
import re

from support.harness import ROOT

README = os.path.join(ROOT, "README.md")
MANUAL = os.path.join(ROOT, "web-ui", "manual")
CONTENTS = os.path.join(MANUAL, "README.md")


def pages():
    return [README] + sorted(set(glob.glob(os.path.join(MANUAL, "*.md"))) - {CONTENTS})


def blocks(path):
    """(line, info string, text) of every fenced block."""
    found, how = [], None
    for number, line in enumerate(open(path).read().split("\n"), 1):
        fence = re.match(r" *```(.*)$", line)
        if fence and how is None:
            how, at, text = fence.group(1).strip(), number, []
        elif fence:
            found.append((at, how, "\n".join(text) + "\n"))
            how = None
        elif how is not None:
            text.append(line)
    assert how is None, f"{path}: a block without an end"
    return found


def block_with(page, words):
    """The only fenced block of a page that has these words, such as the statements that create a connector's user."""
    text, = (text for _, _, text in blocks(os.path.join(MANUAL, page)) if words in text)
    return text
