"""Neighbours, and interruptions: the subject's pipeline goes through each kind of change while events arrive. After
each one, all its relations and readers must give the reference's answers."""
import collections

from laws import changes
from laws.comparisons import Comparison
from laws.followers import FOLLOWERS, ReadCopy
from laws.pipeline import FLOWS, NEIGHBOUR, OURS, SOURCES, Traffic, creation
from laws.steps import Create, During, InSubject, Read, Sql
from laws.twins import twins
from laws.verdicts import AGREED, BROKEN, INTERRUPTIONS, NEIGHBOURS, VIEW

ARRIVING = 10  # events during each change
PLANS = {OURS: ("paid", "free"), NEIGHBOUR: ("trial", None)}  # Our accounts also begin with a trial.
SINKS = {follower.name: follower for follower in FOLLOWERS if follower.is_sink()}


class History:
    def __init__(self, tally, law, seed, subject, reference):
        self.tally, self.law, self.seed = tally, law, seed
        self.subject, self.reference = subject, reference
        self.nodes = 3 if subject.cluster else 1
        self.traffic = Traffic(seed)
        self.where = f" WHERE org = '{OURS}'" * (law is NEIGHBOURS)
        self.steps = ()
        self.questions = {name: Read(name, self.where) for name in SOURCES}
        self.questions |= {flow.name: flow.question(self.where) for flow in FLOWS}
        self.questions |= {follower.name: ReadCopy(follower, OURS * (law is NEIGHBOURS)) for follower in FOLLOWERS
                           if follower.name in subject.receivers or not follower.is_sink()}
        self.met = collections.defaultdict(set)  # for each relation, the changes after which it was compared
        self.broken = set()  # A difference stays, so these are not compared again.

    def run(self, *steps):
        """Returns the subject's answers."""
        self.steps += steps
        return [(step.run(self.subject), step.run(self.reference))[0] for step in steps]

    def send(self, org, *steps):
        """Under the law of neighbours, the reference never hears of the neighbour."""
        self.run(*(map(InSubject, steps) if org == NEIGHBOUR and self.law is NEIGHBOURS else steps))

    def usual_traffic(self, org, plans=None):
        plans = plans or PLANS[org]
        clicks = self.traffic.clicks(org, 3)
        self.send(org, *self.traffic.people(org, plans), clicks, self.traffic.payments(clicks))

    def begin(self):
        sinks = (InSubject(Create(name, SINKS[name].definition())) for name in self.subject.receivers)
        refused = [answer.error for answer in self.run(*creation(), *sinks) if answer.error]
        assert not refused, refused
        self.usual_traffic(OURS, ["trial"])
        self.usual_traffic(OURS)
        self.usual_traffic(NEIGHBOUR)

    def change(self, kind, steps):
        arriving = self.traffic.clicks(OURS, ARRIVING)
        answers, _ = self.run(During(steps, arriving), self.traffic.payments(arriving))
        refusals = [f"{step} {answer.error}" for step, answer in zip(steps, answers) if answer.error]
        self.tally.add_refusals(kind, refusals)
        self.compare(kind, "\n".join(map(str, steps[:3])))

    def compare(self, kind, about):
        for name, question in self.questions.items():
            if isinstance(question, ReadCopy) and question.follower.relation in self.broken:
                self.broken.add(name)  # It would wait in vain for the same difference to go away.
            if name not in self.broken:
                outcome = Comparison(self.law, f"seed {self.seed}, {name} after {kind}", self.steps, question, question,
                                     f"{kind}: {about}", self.nodes).ask(self.subject, self.reference)
                self.tally.add(outcome)
                self.broken |= {name} if outcome.verdict == BROKEN else set()
            if name in self.broken or outcome.verdict == AGREED and outcome.expected.rows:
                self.met[name].add(kind)
        # A tail goes on from where it was, so a replay needs its earlier reads.
        self.steps += tuple(InSubject(self.questions[follower.name]) for follower in FOLLOWERS
                            if not follower.is_sink())

    def compare_with_queries(self):
        for flow in FLOWS:
            if flow.is_its_query and flow.name not in self.broken:
                query = Sql(f"SELECT * FROM ({flow.select}){self.where}")
                self.tally.add(Comparison(VIEW, f"seed {self.seed}, {flow.name}", self.steps, self.questions[flow.name],
                                          query, flow.definition(), self.nodes).ask(self.subject, self.reference))

    def go_through(self, kinds):
        """Makes the changes in an order that depends on the seed. Each must meet each relation."""
        for kind in self.traffic.rng.sample(list(kinds), len(kinds)):
            self.change(kind, kinds[kind])
            self.usual_traffic(self.traffic.rng.choice((OURS, NEIGHBOUR, NEIGHBOUR)))
        self.compare_with_queries()
        self.tally.pairs += sum(len(met & set(kinds)) for met in self.met.values())
        self.tally.gaps += [f"{name} had no rows to compare after: {', '.join(sorted(missed))}"
                            for name in self.questions if (missed := set(kinds) - self.met[name])]


def check_neighbours(tally, seed):
    with twins(sinks=SINKS) as pair:
        history = History(tally, NEIGHBOURS, seed, *pair)
        history.begin()
        history.send(NEIGHBOUR, history.traffic.odd_clicks())
        history.compare("odd values", "the neighbour's events")
        history.go_through(changes.of_the_neighbour(history.traffic))


def check_interruptions(tally, seed, nodes=1):
    with twins(nodes, SINKS) as pair:
        history = History(tally, INTERRUPTIONS, seed, *pair)
        history.begin()
        history.go_through(changes.interruptions() if nodes == 1 else changes.of_a_cluster())
        history.subject.doctor()
