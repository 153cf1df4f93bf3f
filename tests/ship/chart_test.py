"""Gannet's Helm chart: against an API server, and as running pods."""

import base64
import json
import re

import pytest
import yaml

import apiserver
import certs
import configured
import natsraw
import programs
import servers
from charts import CHART, parse, render, secret, tls_secret
from containers import stores_and_delivers
from kubelet import Pod, StatefulSet, find
from logins import outcome
from shell import ROOT, attempt, manual_block, run

EVERYTHING = {
    "replicas": 5,
    "image": {"pullSecrets": ["registry"], "digest": "sha256:" + "0" * 64},
    "front": {"accounts": ["ocis", "second-ocis"], "token": True, "tolerations": [{"operator": "Exists"}]},
    "restore": {"enabled": True, "name": "b", "accounts": ["ocis"]},
    "salvage": {"enabled": True, "pod": 2, "flags": ["--yes-i-lost-a-majority"]},
    "extraConfig": "max_payload: 2MB",
    "maxFeatureLevel": 4,
    "serviceAccount": {"create": True, "annotations": {"a": "b"}},
    "extraEnv": [{"name": "A", "value": "b"}],
    "extraVolumes": [{"name": "more", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "more", "mountPath": "/more"}],
    "commonLabels": {"team": "files"},
    "storage": {"className": "fast"},
    "accounts": {
        "second-ocis": {"maxStorage": "1Gi", "maxStreams": 20, "serviceAccounts": ["a/b", "c/*"]},
        "slow": {"maxMessagesPerSecond": 2_000_000, "maxBytesPerSecond": "10Mi"},
    },
    "auth": {"existingSecret": "mine", "anonymousAccount": "ocis"},
    "tls": {"clients": {"secretName": "clients", "verify": True}, "cluster": {"secretName": "nodes"}},
    "encryption": {"secretName": "keys", "previousKey": "old"},
    "service": {"type": "LoadBalancer", "annotations": {"a": "b"}},
    "networkPolicy": {"clients": [{"podSelector": {}}]},
    "monitoring": {"dashboard": {"enabled": True}},
    "backup": {"enabled": True, "className": "slow"},
    "podLabels": {"a": "b"},
    "podAnnotations": {"a": "b"},
    "nodeSelector": {"a": "b"},
    "tolerations": [{"operator": "Exists"}],
    "priorityClassName": "high",
}
ODD_PASSWORD = """it's a "$b", \\c@d/e:#é+%"""
DRY_RUN = ["kubectl", "apply", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f", "-"]


@pytest.fixture(scope="module")
def kube(tmp_path_factory):
    with apiserver.running(tmp_path_factory.mktemp("apiserver")) as command:
        yield command


def upgrade(kube, release, values, command=run):
    words = ["helm", "upgrade", "--install", "--reset-values", release, CHART, "-f", "-", "-o", "json"]
    return command(*kube, *words, input=json.dumps(values))


def passwords(objects):
    return {key: base64.b64decode(value).decode() for key, value in find(objects, "Secret")["data"].items()}


def login(pod, user, password, **options):
    return natsraw.Client(4222, pod.container.address, **{"user": user, "pass": password}, **options)


def address_for_ocis(kube, release, folder):
    """Follows the notes."""
    script = re.search(r"^URL=.*?^EOF$.*?^EOF$", release["info"]["notes"], re.DOTALL | re.MULTILINE)[0]
    run(*kube, "sh", "-ec", script, cwd=folder)
    values = yaml.safe_load((folder / "ocis-values.yaml").read_text())
    url = values["messagingSystem"]["external"]["endpoint"]
    assert [values[part]["nodes"] for part in ("registry", "store", "cache")] == [[url]] * 3
    return url


def job(objects, word):
    return next(o for o in objects if o["kind"] == "Job" and word in o["metadata"]["name"])["spec"]["template"]


def test_lint_finds_nothing():
    assert "0 chart(s) failed" in run("helm", "lint", "--strict", CHART)


def test_the_chart_has_the_programs_version(env):
    version = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
    assert f"version: {version}\n" in run(env.binary, "version")


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("replicas=2", "replicas"),
        ("replicaCount=3", "replicaCount"),
        ("accounts.Bad_Name.maxStreams=1", "Bad_Name"),
        ("accounts.admin.maxStreams=1", "system account"),
        ("accounts.ocis.password=short", "password"),
        ("front.accounts={other}", "not in accounts"),
        ("extraConfig=debug: true; jetstream { max_file: 1GB }", "start of a line"),
        ("auth.anonymousAccount=other", "not in accounts"),
        ("auth.existingSecret=mine,auth.adminPassword=twelve-letters", "holds all passwords"),
        ("encryption.previousKey=old", "needs encryption.secretName"),
        ("tls.clients.verify=true", "need tls.clients.secretName"),
        ("tls.clients.secretName=a,tls.clients.verify=true,tls.clients.allowPlain=true", "choose one"),
    ],
)
def test_wrong_values_are_refused(setting, message):
    done = attempt("helm", "template", CHART, "--set", setting)
    assert done.returncode != 0
    assert message in done.stderr


def test_monitoring_objects_carry_the_projects_rules_and_dashboard():
    objects = render({"monitoring": {kind: {"enabled": True} for kind in ("podMonitor", "rules", "dashboard")}})
    rules, dashboard = ((ROOT / "deploy/monitoring" / name).read_text() for name in ("alerts.yml", "dashboard.json"))
    assert find(objects, "PrometheusRule")["spec"] == yaml.safe_load(rules)
    assert find(objects, "ConfigMap", "gannet-dashboard")["data"] == {"gannet.json": dashboard}
    monitor, pod = find(objects, "PodMonitor")["spec"], find(objects, "StatefulSet")["spec"]["template"]
    assert monitor["selector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
    assert {"name": monitor["podMetricsEndpoints"][0]["port"], "containerPort": 8222} in (
        pod["spec"]["containers"][0]["ports"]
    )


@pytest.mark.parametrize("values", [{}, EVERYTHING], ids=["defaults", "everything"])
def test_the_api_server_accepts_it_as_restricted(kube, values):
    # No controller makes the namespace's default service account, which a bare pod needs.
    attempt(*kube, "kubectl", "create", "serviceaccount", "default")
    attempt(*kube, "kubectl", "create", "priorityclass", EVERYTHING["priorityClassName"])
    objects = render(values, release="dry")
    output = run(*kube, *DRY_RUN, input=yaml.safe_dump_all(objects))
    assert output.count("(server dry run)") == len(objects)


def test_a_following_backup_takes_the_place_of_the_nightly_one():
    objects = render({"backup": {"enabled": True, "follow": True}})
    spec = find(objects, "Deployment")["spec"]
    assert "--follow" in spec["template"]["spec"]["containers"][0]["command"]
    assert spec["selector"]["matchLabels"].items() <= spec["template"]["metadata"]["labels"].items()
    assert all(each["kind"] != "CronJob" for each in objects)


def test_an_earlier_image_gets_settings_that_it_knows():
    tls = {"clients": {"secretName": "tls"}}
    values = {"image": {"tag": "0.2.0"}, "auth": {"existingSecret": "mine"}, "backup": {"enabled": True}, "tls": tls}
    objects = render(values)
    assert "${" not in json.dumps(find(objects, "StatefulSet"))
    backup = find(objects, "CronJob")["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0]
    assert "--tlsca" in backup["command"]
    assert backup["env"][0]["value"].count(":4222") == 1


def test_the_check_has_the_variables_of_a_node():
    objects = render({"extraConfig": "server_name: $POD_NAME"})
    check = next(o for o in objects if o["kind"] == "Job")["spec"]["template"]["spec"]["containers"][0]
    assert [variable["name"] for variable in check["env"]] == ["POD_NAME"]


def test_the_values_reach_the_nodes_pods():
    objects = render(EVERYTHING)
    assert all(o["metadata"]["labels"]["team"] == "files" for o in objects)
    nodes = find(objects, "StatefulSet")["spec"]
    pod = nodes["template"]["spec"]
    container = pod["containers"][0]
    assert nodes["replicas"] == 0, "a salvage needs stopped nodes"
    assert pod["serviceAccountName"] in [o["metadata"]["name"] for o in objects if o["kind"] == "ServiceAccount"]
    assert {constraint["nodeTaintsPolicy"] for constraint in pod["topologySpreadConstraints"]} == {"Honor"}
    assert container["image"].endswith("@" + EVERYTHING["image"]["digest"])
    assert container["env"][-2:] == [{"name": "GANNET_MAX_FEATURE_LEVEL", "value": "4"}, *EVERYTHING["extraEnv"]]
    assert (container["volumeMounts"][-1]["name"], pod["volumes"][-1]["name"]) == ("more", "more")


def test_the_profile_and_policies_reach_the_config():
    rule = {"account": "$G", "stream": "main-queue", "set": {"max_age": "720h", "max_msgs": 20_000_000}}
    objects = render({"profile": "ocis", "policies": [rule]})
    config = find(objects, "ConfigMap")["data"]["gannet.conf"]
    assert "\nprofile: ocis\n" in config and '{"max_age":"720h","max_msgs":20000000}' in config
    assert any(o["kind"] == "Job" for o in objects), "a Job checks the rules"
    assert "profile" not in find(render({}), "ConfigMap")["data"]["gannet.conf"]


def test_extra_config_keeps_the_fronts_port_and_gives_them_its_payload_limit():
    objects = render({"front": {"accounts": ["ocis"]}, "extraConfig": "max_payload: 8MB\nleafnodes { isolate: true }"})
    config = find(objects, "ConfigMap")["data"]["gannet.conf"]
    assert re.findall(r"leafnodes \{\s+port: 7422[^}]*isolate|leafnodes", config)[0].endswith("isolate")
    assert config.count("leafnodes") == 1
    front = find(objects, "DaemonSet")["spec"]["template"]["spec"]["containers"][0]
    assert {"name": "GANNET_MAX_PAYLOAD", "value": "8MB"} in front["env"]


def test_the_api_server_would_refuse_a_privileged_pod(kube):
    objects = render({"podSecurityContext": {"runAsUser": 0}}, release="dry")
    done = attempt(*kube, *DRY_RUN, input=yaml.safe_dump_all(objects))
    assert done.returncode != 0
    assert "PodSecurity" in done.stderr


def test_the_manuals_commands_install_and_enlarge_the_volumes(kube, tmp_path):
    def follow(containing, cwd=ROOT):
        commands = manual_block("kubernetes.md", containing).replace("REGISTRY", "localhost")
        # No controller runs the test's pod, or finishes the deletion of a StatefulSet that leaves its pods.
        finish = """--wait=false\nkubectl -n gannet patch statefulset gannet -p '{"metadata": {"finalizers": null}}'"""
        commands = commands.replace("helm test", "helm get hooks").replace("=orphan", f"=orphan {finish}")
        commands = commands.replace(" --logs", "").replace("rollout status", "get")
        return run(*kube, "sh", "-ec", commands, cwd=cwd)

    assert "gannet doctor" in follow("helm install")
    follow("messagingSystem", tmp_path)
    notes = run(*kube, "helm", "-n", "gannet", "get", "notes", "gannet")
    (tmp_path / "notes").mkdir()
    address_for_ocis(kube, {"info": {"notes": notes}}, tmp_path / "notes")
    for name in ("ocis-values.yaml", "ocis-opencloud-values.yaml"):
        page, noted = (yaml.safe_load((folder / name).read_text()) for folder in (tmp_path, tmp_path / "notes"))
        assert page == noted
    follow("--cascade=orphan")
    nodes = json.loads(run(*kube, "kubectl", "-n", "gannet", "get", "statefulset", "gannet", "-o", "json"))
    assert nodes["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"] == "50Gi"


def test_a_service_account_logs_in_after_one_line_of_values(env, kube):
    def token(name, *options):
        return run(*kube, "kubectl", "create", "token", name, *options).strip()

    values = {"accounts": {"ocis": {"serviceAccounts": ["files/app"]}}, "front": {"accounts": ["ocis"], "token": True}}
    objects = render(values, release="tokens")
    for name in ("node", "app", "other", find(objects, "ServiceAccount")["metadata"]["name"]):
        run(*kube, "kubectl", "create", "serviceaccount", name)
    pod = find(objects, "StatefulSet")["spec"]["template"]["spec"]
    mount = next(m for m in pod["containers"][0]["volumeMounts"] if m["mountPath"] == "/etc/gannet-api")
    volume = next(v for v in pod["volumes"] if v["name"] == mount["name"])
    assert re.findall(r'"path": "(.*?)"', json.dumps(volume)) == ["token", "ca.crt"]

    # The node runs outside a pod, so the API server's address and those two files are replaced.
    api = json.loads(run(*kube, "kubectl", "config", "view", "--flatten", "-o", "json"))["clusters"][0]["cluster"]
    env.file("token", token("node"))
    env.file("ca.crt", base64.b64decode(api["certificate-authority-data"]).decode())
    config = find(objects, "ConfigMap", find(objects, "StatefulSet")["metadata"]["name"])["data"]["gannet.conf"]
    block = re.search(r"^authorization \{.*?^\}", config, re.DOTALL | re.MULTILINE)[0]
    block = block.replace("https://kubernetes.default.svc", api["server"]).replace("/etc/gannet-api", env.folder)
    assert re.findall(r"https://[^:/]*", block) == ["https://127.0.0.1"]
    node = configured.start(env, "accounts { ocis { users: [{user: ocis, password: p}] } }\n" + block)
    node.wait_log("Read the keys")
    data = node.client(auth_token=token("app", "--audience", "gannet")).request("$SYS.REQ.USER.INFO").json()["data"]
    assert (data["user"], data["account"]) == ("system:serviceaccount:files:app", "ocis")
    front = find(objects, "DaemonSet")["spec"]["template"]["spec"]
    audience = front["volumes"][0]["projected"]["sources"][0]["serviceAccountToken"]["audience"]
    node.client(auth_token=token(front["serviceAccountName"], "--audience", audience))
    for wrong in (token("app"), token("other", "--audience", "gannet")):
        assert outcome(lambda wrong=wrong: node.client(auth_token=wrong)) == "refused"


def test_passwords_survive_an_upgrade_and_a_majority_is_never_removed(kube):
    first = passwords(parse(json.loads(upgrade(kube, "keep", {}))["manifest"]))
    second = passwords(parse(json.loads(upgrade(kube, "keep", {"replicas": 5, "accounts": {"b": {}}}))["manifest"]))
    keys = ["route", "admin", "account-ocis"]
    assert [second[key] for key in keys] == [first[key] for key in keys]
    assert len({second[key] for key in [*keys, "account-b"]}) == 4
    assert "would stop a majority" in upgrade(kube, "keep", {"replicas": 1}, attempt).stderr


@pytest.mark.time_limit(400)
def test_ocis_loses_no_request_in_a_rolling_restart(kube, engine, rootfs):
    release = json.loads(upgrade(kube, "gannet", {"accounts": {"ocis": {"password": ODD_PASSWORD}}}))
    url = address_for_ocis(kube, release, engine.folder)
    nodes = StatefulSet(engine, rootfs)
    nodes.apply(parse(release["manifest"]))
    with pytest.raises(natsraw.NatsError):
        natsraw.Client(4222, nodes.pods[0].container.address)
    with engine.load(rootfs, url) as report:
        nodes.rolling_restart()
    assert report["Reconnects"] >= 6
    admin = login(nodes.pods[0], "admin", passwords(nodes.objects)["admin"])
    assert admin.request("$SYS.REQ.SERVER.PING.JSZ").json()["data"]["meta_cluster"]["cluster_size"] == 3


@pytest.mark.time_limit(400)
def test_ocis_loses_no_request_in_a_rolling_update_of_its_front(kube, engine, rootfs):
    release = json.loads(upgrade(kube, "fronted", {"front": {"accounts": ["ocis"]}}))
    url = address_for_ocis(kube, release, engine.folder)
    assert url.endswith("@fronted-gannet-front-ocis.files.svc:9233")
    nodes = StatefulSet(engine, rootfs)
    nodes.apply(parse(release["manifest"]))
    nodes.replace_front("fronted-gannet-front-ocis")
    with engine.load(rootfs, url) as report:
        nodes.replace_front("fronted-gannet-front-ocis")
        nodes.pods[1].container.kill()
    assert report["Reconnects"] == 6


def test_extra_config_adds_to_the_charts_blocks_and_any_password_works(engine, rootfs):
    extra = "jetstream {\n  max_file_store: 1GB\n}\ncluster: { expected_nodes: 1 }"
    given = [secret("mine", dict.fromkeys(["route", "admin", "account-ocis"], ODD_PASSWORD))]
    nodes = StatefulSet(engine, rootfs)
    nodes.apply(given + render({"replicas": 1, "auth": {"existingSecret": "mine"}, "extraConfig": extra}))
    stores_and_delivers(lambda: login(nodes.pods[0], "ocis", ODD_PASSWORD))
    varz = json.loads(nodes.pods[0].get(8222, "/varz"))
    store = varz["jetstream"]["config"]
    assert (store["store_dir"], store["max_storage"], varz["cluster"]["name"]) == ("/data/jetstream", 1 << 30, "gannet")
    assert nodes.run_job("check", job(nodes.objects, "check"))[0] == 0
    assert nodes.run_job("test", find(nodes.objects, "Pod"))[0] == 0

    nodes.objects = given + render({"extraConfig": "jetstream { max_flie: 1GB }", "waitSeconds": 0})
    status, said = nodes.run_job("wrong", job(nodes.objects, "check"))
    assert status == 1
    assert "max_flie" in said
    nodes.pods[0].container.kill()
    assert nodes.run_job("failing-test", find(nodes.objects, "Pod"))[0] != 0


def test_a_rollback_to_one_replica_is_refused_while_the_others_serve(engine, rootfs):
    hook = job(render({"replicas": 1, "auth": {"existingSecret": "gannet-passwords"}}), "rollback")
    nodes = StatefulSet(engine, rootfs)
    nodes.apply(render({}))
    assert nodes.run_job("refused", hook)[0] == 1
    for pod in nodes.pods[1:]:
        pod.container.kill()
    assert nodes.run_job("allowed", hook)[0] == 0


def test_the_jobs_restore_a_backup_and_salvage_a_volume(engine, rootfs):
    switched_on = {name: {"enabled": True} for name in ("backup", "restore", "salvage")}
    jobs = render({"replicas": 1, **switched_on})
    nodes = StatefulSet(engine, rootfs)
    nodes.apply(render({"replicas": 1}))
    password = passwords(nodes.objects)["account-ocis"]
    stores_and_delivers(lambda: login(nodes.pods[0], "ocis", password))
    # Pods of the same name have the same folders, as those with the same claim do.
    assert nodes.run_job("backups", find(jobs, "CronJob")["spec"]["jobTemplate"]["spec"]["template"])[0] == 0
    login(nodes.pods[0], "ocis", password).api("STREAM.DELETE.CHECK")
    assert nodes.run_job("backups", job(jobs, "restore"))[0] == 0
    assert login(nodes.pods[0], "ocis", password).api("STREAM.INFO.CHECK")["state"]["messages"] == 1
    impatient = render({"replicas": 1, "waitSeconds": 0, **switched_on})
    assert nodes.run_job("gannet-0", job(impatient, "salvage"))[0] != 0, "the node still runs"
    salvage = Pod(nodes, "gannet-0", job(jobs, "salvage")).container
    nodes.pods[0].container.kill()
    assert salvage.process.wait(120) == 0, salvage.log()


def test_fronts_and_tools_verify_one_name_and_the_test_waits(env, engine, rootfs):
    values = {"replicas": 1, "front": {"accounts": ["ocis"]}, "backup": {"enabled": True}}
    objects = render({**values, "tls": {"clients": {"secretName": "clients"}}})
    nodes = StatefulSet(engine, rootfs)
    nodes.objects = [tls_secret(certs.Authority(env.folder), "clients", ["gannet.files.svc"]), *objects]
    test = Pod(nodes, "test", find(objects, "Pod")).container
    servers.eventually(lambda: "gannet doctor" in test.log(), 60, "a first try")
    nodes.apply(nodes.objects)
    assert test.process.wait(120) == 0, test.log()
    nodes.replace_front("gannet-front-ocis")
    status, said = nodes.run_job("backup", find(objects, "CronJob")["spec"]["jobTemplate"]["spec"]["template"])
    assert status == 0, said
    nodes.local["gannet-front-ocis"].container.kill()
    servers.eventually(lambda: nodes.run_job("missing", find(objects, "Pod"))[0] == 1, 60, "a failing test", every=2)


def test_the_fronts_dial_the_service_unless_their_release_cannot():
    def hub(values):
        objects = render({"front": {"accounts": ["ocis"]}, **values})
        assert 7422 in [port["port"] for port in find(objects, "Service", "gannet")["spec"]["ports"]]
        variables = find(objects, "DaemonSet")["spec"]["template"]["spec"]["containers"][0]["env"]
        return next(variable["value"] for variable in variables if variable["name"] == "GANNET_HUB")

    assert hub({}) == hub({"replicas": 5}) == "nats://gannet.files.svc:7422"
    assert hub({"image": {"tag": "0.3.0"}}).count(":7422") == 3


def test_a_new_account_works_without_a_restart(engine, rootfs):
    values = {"replicas": 1, "auth": {"routePassword": "route-password", "anonymousAccount": "ocis"}}
    nodes = StatefulSet(engine, rootfs)
    nodes.apply(render(values))
    stores_and_delivers(lambda: natsraw.Client(4222, nodes.pods[0].container.address))
    nodes.apply(render({**values, "accounts": {"second-ocis": {"maxStreams": 1}}, "extraConfig": "max_payload: 2MB"}))
    password = passwords(nodes.objects)["account-second-ocis"]
    second = servers.eventually(lambda: login(nodes.pods[0], "second-ocis", password), 30, "the account", every=0.2)
    assert second.info["max_payload"] == 2 << 20
    account = second.api("INFO")
    assert (account["streams"], account["limits"]["max_streams"]) == (0, 1)


@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
def test_the_cron_job_writes_a_backup_that_verifies(env, engine, rootfs, tls):
    values, given = {"replicas": 1, "backup": {"enabled": True}, "auth": {"monitor": True}}, []
    if tls:
        values["tls"] = {"clients": {"secretName": "clients", "verify": True}}
        given = [tls_secret(certs.Authority(env.folder), "clients", ["*.gannet-nodes.files.svc"])]
        values["encryption"] = {"secretName": "keys"}
        given.append(secret("keys", {"key": "the key"}))
    nodes = StatefulSet(engine, rootfs)
    nodes.apply(given + render(values))
    job = Pod(nodes, "job", find(nodes.objects, "CronJob")["spec"]["jobTemplate"]["spec"]["template"])
    assert job.container.process.wait(120) == 0, job.container.log()
    verify = [env.binary, "backup", "verify", "--dir", job.folder / "backup"]
    assert attempt(*verify).returncode == (78 if tls else 0)
    run(*verify, "--key-file", env.file("store.key", "the key"))


@pytest.mark.time_limit(400)
def test_full_tls_and_an_existing_secret_in_a_rolling_restart(engine, rootfs):
    authority = certs.Authority(str(engine.folder))
    given = [
        tls_secret(authority, "clients", ["gannet.files.svc"]),
        tls_secret(authority, "nodes", ["*.gannet-nodes.files.svc"]),
        secret("mine", {"route": "1234567890k", "admin": "true", "account-ocis": "0123456789"}),
    ]
    tls = {"clients": {"secretName": "clients"}, "cluster": {"secretName": "nodes"}}
    nodes = StatefulSet(engine, rootfs)
    nodes.apply(given + render({"auth": {"existingSecret": "mine"}, "tls": tls}))
    with engine.load(rootfs, "nats://ocis:0123456789@gannet.files.svc:4222", authority.ca) as report:
        nodes.rolling_restart()
    assert report["Reconnects"] >= 6


@pytest.mark.time_limit(900)
def test_full_scaling_changes_only_replicas(kube, engine, rootfs):
    nodes = StatefulSet(engine, rootfs)

    def scale(replicas):
        nodes.apply(parse(json.loads(upgrade(kube, "scale", {"replicas": replicas}))["manifest"]))
        admin = ["--user", "admin", "--password", passwords(nodes.objects)["admin"]]
        report = [programs.nats_cli(), "--no-context", "-s", nodes.pods[0].container.address, *admin]

        def members():
            output = attempt(*report, "server", "report", "jetstream").stdout
            return set(re.findall(r"scale-gannet-\d", output)) == {pod.name for pod in nodes.pods}

        servers.eventually(members, 120, f"a report of {replicas} nodes", every=1)

    scale(1)
    scale(3)
    with engine.load(rootfs, f"nats://ocis:{passwords(nodes.objects)['account-ocis']}@scale-gannet:4222"):
        for replicas in (5, 3, 5):
            scale(replicas)
            nodes.restart(0)
