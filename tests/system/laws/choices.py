"""Random choices that are recorded as a tree, so that whatever was generated from them can be made simpler.

A grammar lists its simplest option first. Any tree then gives a well-formed result, because a choice that the tree
lacks takes that first option.
"""
import dataclasses
import random


@dataclasses.dataclass
class Choice:
    index: int = 0
    among: int = 0  # the number of options, by which choices of the same rule recognise each other
    children: list = dataclasses.field(default_factory=list)  # the choices that the chosen option has made

    def descendants(self):
        for child in self.children:
            yield child
            yield from child.descendants()


class Choices:
    """Draws from a seed, or repeats a recorded tree."""

    def __init__(self, seed=None, recorded=None):
        self.rng = None if recorded else random.Random(seed)
        self.tree = self.current = Choice()
        self.recorded = iter(recorded.children if recorded else ())

    def pick(self, *options, weights=None):
        """Returns one of the options, or its result if it is a function."""
        recorded = next(self.recorded, Choice())
        index = self.rng.choices(range(len(options)), weights)[0] if self.rng else recorded.index % len(options)
        if weights and not weights[index]:  # A recorded choice has moved to a place that lacks its option.
            index = 0
        made = Choice(index, len(options))
        self.current.children.append(made)
        if not callable(options[index]):
            return options[index]
        around = self.current, self.recorded
        self.current, self.recorded = made, iter(recorded.children)
        result = options[index]()
        self.current, self.recorded = around
        return result

    def maybe(self, share, option, otherwise=""):
        return self.pick(otherwise, option, weights=(1 - share, share))


def simpler(choice):
    """Yields trees in which this choice, or one below it, takes its first option or gives way to a later choice."""
    if choice.index or choice.children:
        yield Choice()
    yield from (below for below in choice.descendants() if below.among == choice.among)
    if choice.index and choice.children:
        yield Choice(0, choice.among, choice.children)
    for place, child in enumerate(choice.children):
        for other in simpler(child):
            yield Choice(choice.index, choice.among, [*choice.children[:place], other, *choice.children[place + 1:]])


def simplest(generate, seed, is_failing):
    """Returns the shortest result of `generate(choices)` that still fails, starting with that of the seed."""
    choices = Choices(seed)
    best, tried = generate(choices), set()
    while True:
        for tree in simpler(choices.tree):
            candidate = Choices(recorded=tree)
            result = generate(candidate)
            if len(str(result)) < len(str(best)) and result not in tried:
                tried.add(result)
                if is_failing(result):
                    best, choices = result, candidate
                    break
        else:
            return best
