"""The functions of `sys.functions`, with the arguments that the names of their parameters ask for."""
import dataclasses
import re

from laws.relations import BOOLEAN, DAY, JSON, NUMBER, TEXT, TIME

SAME = "same"  # any type, but the same for all such parameters of a call
RESULTS = {"INTEGER": NUMBER, "REAL": NUMBER, "a number": NUMBER, "REAL, or a time": NUMBER, "TEXT": TEXT,
           "TIMESTAMP": TIME, "DATE": DAY, "BOOLEAN": BOOLEAN}
# A parameter takes a type, or one of some constants. One that is not listed takes text.
PARAMETERS = {name: wanted for names, wanted in {
    "a b c": SAME, "x y radians degrees base value": NUMBER, "time earlier later": TIME, "condition": BOOLEAN,
    "json patch event": JSON, "n from length digits": ("1", "2"), "code": ("65",), "group": ("0",),
    "ms seconds": ("1709168400",), "path": ("'$.n'", "'$[0]'"), "name": ("'n'", "'x'"), "flags": ("'i'",),
    "pattern": ("'x'", "'o.'", "'%o%'"), "escape": ("'!'",), "unit field": ("'day'", "'hour'"),
    "zone": ("'Europe/Berlin'",), "modifier": ("'+1 day'",), "format": ("'%d'", "'hex'", "'YYYY'", "'990'"),
    "sketch": ("x'484c4c01e013686e'",), "default": ("NULL",), "scale": ("'pino'",),
    "'1h'": ("'1h'", "'1d'")}.items() for name in names.split()}
# The functions whose parameters take something else than their names say.
SIGNATURES = {"encode": (TEXT, ("'hex'", "'base64'")), "json": (JSON,), "jsonb_extract_path_text": (JSON, ("'n'",)),
              "json_extract_path_text": (JSON, ("'n'",)),
              "json_extract_string": (JSON, ("'$.n'",)), "timezone": (("'Europe/Berlin'",), TIME),
              **dict.fromkeys(("date_trunc", "datetrunc"), (PARAMETERS["unit"], TIME, PARAMETERS["zone"]))}


@dataclasses.dataclass(frozen=True)
class Function:
    name: str
    kind: str
    parameters: tuple  # each a type, SAME, or constants
    required: int
    result: str | None  # None if no other expression takes it
    in_flows: bool

    def shows_spelling(self):
        """Whether its result may tell "4" from 4, or one spelling of a time from another."""
        return self.result in (TEXT, None) or self.name == "mode"

    def takes(self, column):
        if self.shows_spelling() and column.is_quoted:
            return False
        any_type = (NUMBER, TEXT) if self.shows_spelling() else (NUMBER, TEXT, TIME, DAY)
        return column.type in self.parameters or SAME in self.parameters and column.type in any_type


def wanted_by(parameter):
    return PARAMETERS.get(parameter, TEXT if parameter.isidentifier() else (parameter,))


def parameters_of(call):
    return re.findall(r"'[^']*'|\w[\w.]*", call[call.index("("):])


def from_row(name, call, kind, returns, in_flows):
    parameters = tuple(map(wanted_by, parameters_of(call)))
    result = RESULTS.get(returns)
    if returns == "as its input":
        result = SAME if SAME in parameters else NUMBER
    required = len(parameters_of(re.sub(r"\[.*\]", "", call)))
    return Function(name, kind, parameters, required, result, bool(in_flows))


def alias_of(functions, name, call, help):
    """An alias names its parameters a, b and c. Its help shows where they go in the function that it stands for."""
    letters = parameters_of(call)
    found = re.match(r"the same as (\w+)\((.*)\)$", help)
    targets = [function for function in functions if found and function.name == found[1]]
    if not targets:
        return Function(name, "scalar", (SAME,) * len(letters), len(letters), None, True)
    arguments = found[2].split(", ")
    target = min(targets, key=lambda function: abs(len(function.parameters) - len(arguments)))
    wanted = dict(zip(arguments, target.parameters))
    return dataclasses.replace(target, name=name, required=len(letters), result=None,
                               parameters=tuple(wanted.get(letter, NUMBER) for letter in letters))


def functions_of(twin):
    rows = twin.ask("SELECT name, call, kind, returns, in_flows, help FROM sys.functions ORDER BY call").rows
    functions = [from_row(*row[:5]) for row in rows if row[2] != "alias"]
    functions += [alias_of(functions, row[0], row[1], row[5]) for row in rows if row[2] == "alias"]
    return [dataclasses.replace(one, parameters=SIGNATURES.get(one.name, one.parameters)) for one in functions]
