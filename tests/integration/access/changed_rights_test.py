"""A connection's rights and limits are checked again when its identity or its account changes."""

import leaves
import natsraw
import nkeys
from configured import start, wait_closed
from logins import JETSTREAM, Tenants
from servers import free_port

USERS = """authorization { users: [
  { user: all, password: p }
  { user: news, password: p, permissions { subscribe { allow: "news.>", deny: "news.secret" } } }
  { user: first, password: p, permissions { publish: "none", allow_responses: true } }
  { user: second, password: p, permissions { publish: "none", allow_responses: true } }
] }"""


def log_in_again(client, user):
    client.connect(user=user, **{"pass": "p"})


def test_a_second_login_keeps_only_the_subscriptions_that_it_may_have(env):
    env.only_gannet()
    node = start(env, USERS)
    sender, client = node.login("all"), node.login("all")
    salaries, news = client.sub("salaries"), client.sub("news.>")
    log_in_again(client, "news")
    assert len(client.errors) == 1 and 'Subscription to "salaries"' in client.errors[0]
    for subject in "salaries", "news.secret", "news.open":
        sender.pub(subject)
    assert news.next(10).subject == "news.open" and not salaries.msgs


def test_a_second_login_may_not_answer_the_requests_of_the_first(env):
    env.only_gannet()
    node = start(env, USERS)
    asker, service = node.login("all"), node.login("first")
    requests = service.sub("ask")
    service.flush()
    asker.pub("ask", reply="answer")
    reply = requests.next(10).reply
    log_in_again(service, "second")
    service.pub(reply)
    service.flush()
    assert any('Publish to "answer"' in error for error in service.errors)


def test_a_second_login_with_a_lower_limit_of_subscriptions_is_closed(env):
    env.only_gannet()
    op = Tenants()
    node = op.start(env, 1)[0]
    op.push(node, op.a)
    client = op.login(node, op.a)
    client.sub("a")
    client.sub("b")
    natsraw.refused(lambda: client.connect(jwt=nkeys.user(op.a, nkeys.Key("U"), bearer_token=True, subs=1)))
    assert "Maximum Subscriptions" in wait_closed(client).title()


def test_a_pushed_limit_closes_the_leaf_links_over_it(env, tmp_path):
    env.only_gannet()
    op, port = Tenants(), free_port()
    hub = env.server(name="hub", start=False)
    op.configure([hub], more=JETSTREAM + "\n" + leaves.listens(port))
    hub.start()
    op.push(hub, op.a)
    key, creds = nkeys.Key("U"), tmp_path / "link.creds"
    creds.write_text(nkeys.creds(key, nkeys.user(op.a, key)))
    leaves.start(env, "edge", leaves.dials(port, f'credentials: "{creds}"'))
    leaves.wait_links(hub)
    op.push(hub, op.a, limits={"leaf": 0})
    leaves.wait_links(hub, 0)
