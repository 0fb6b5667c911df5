"""The parts of a run. Each takes a Tally and a seed."""
from functools import partial

from laws.histories import check_interruptions, check_neighbours
from laws.parameters import check_parameters
from laws.readings import check_readings
from laws.saved_views import check_copied_views, check_saved_views
from laws.statements import check_statements
from laws.views import check_views
from laws.wrapping import check_wrapping

PARTS = {
    "statements": check_statements,
    "views": partial(check_views, is_declared=True),
    "undeclared-views": partial(check_views, is_declared=False),
    "cluster-views": partial(check_views, is_declared=True, count=30, nodes=3),
    "readings": check_readings,
    "parameters": check_parameters,
    "wrapping": check_wrapping,
    "saved-views": check_saved_views,
    "copied-views": check_copied_views,
    "neighbours": check_neighbours,
    "interruptions": check_interruptions,
    "leaders": partial(check_interruptions, nodes=3),
}
