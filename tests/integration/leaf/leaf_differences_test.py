"""Two cases in which a hub's message reaches a Gannet leaf, unlike between nats-servers (leaf-nodes.md)."""

from servers import WAIT_S, eventually, free_port

HUB = """leafnodes {{ listen: 127.0.0.1:{port} }}
accounts {{
  A {{ users: [{{user: a, password: p}}], exports: [{{stream: "news.>"}}] }}
  B {{ users: [{{user: link, password: p, permissions {{ subscribe {{ deny: [news.a, from.news.b] }} }} }}]
      imports: [{{stream: {{account: A, subject: "news.>"}}, prefix: from}}] }}
}}
"""
LEAF = """leafnodes {{ remotes: [{{url: "nats://link:p@127.0.0.1:{port}", account: B}}] }}
accounts {{ B {{ users: [{{user: b, password: p}}], limits {{ max_payload: 2000 }} }} }}
"""


def linked(env):
    """Returns a publisher in the hub's exporting account, and a subscription at the leaf."""
    env.only_gannet()
    port = free_port()
    sender = env.server(name="hub", start=False).configure(HUB.format(port=port)).start().login("a")
    reader = env.server(name="leaf", start=False).configure(LEAF.format(port=port)).start().login("b")
    inbox, probe = reader.sub("from.news.*"), reader.sub("from.news.x.probe")
    eventually(lambda: sender.pub("news.x.probe") or not probe.none(), WAIT_S, "the link")
    return sender, inbox


def test_a_links_deny_names_an_imported_message_as_its_own_account_does(env):
    sender, inbox = linked(env)
    sender.pub("news.b")
    sender.pub("news.a")
    assert inbox.next(WAIT_S).subject == "from.news.a"


def test_an_accounts_max_payload_at_a_leaf_does_not_apply_to_the_hub(env):
    sender, inbox = linked(env)
    sender.pub("news.large", bytes(3000))
    assert inbox.next(WAIT_S).data == bytes(3000)
