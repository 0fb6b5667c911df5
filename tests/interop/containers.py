#!/usr/bin/env python3
"""The Helm chart and the Compose file, without a container engine. usage: containers.py path/to/weir [name-part ...]

helm and docker-compose render them. Each container then runs with the rendered command, environment, user and files in
a root and a network namespace of its own, and the rendered probes ask it. The chart is also installed on a real API
server, where no pod starts. Needs root, iproute2, kcat and python3-yaml, and these programs of conda-forge in PATH:

    micromamba create -p DIR -c conda-forge kubernetes-server kubernetes-client kubernetes-helm etcd docker-compose
"""
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "system"))

from support import harness  # noqa: E402
from support.harness import Skip, wait_for  # noqa: E402
from support.manual import MANUAL, blocks  # noqa: E402
from support.scripts import run_all  # noqa: E402

CHART = ROOT / "packaging/helm/weir"
KEY, HEALTH_KEY, SECRET = "key-of-an-admin", "key-of-a-reader", "5" * 64
KEYS = [f"{name}:{role}:{hashlib.sha256(key.encode()).hexdigest()}"
        for name, role, key in (("ops", "admin", KEY), ("health", "reader", HEALTH_KEY))]
ALL_PORTS = {
    "WEIR_KAFKA_LISTEN": "0.0.0.0:9092", "WEIR_POSTGRES_LISTEN": "0.0.0.0:5432",
    "WEIR_TCP_LISTENERS": '[{ address = "0.0.0.0:7000", stream = "clicks", from = ["10.0.0.0/8"] }, '
                          '{ format = "syslog", address = "0.0.0.0:5514", stream = "logs", from = ["10.0.0.0/8"] }]'}
ALL_VALUES = {
    "env": {**ALL_PORTS, "TOKEN": {"valueFrom": {"secretKeyRef": {"name": "weir", "key": "keys"}}}},
    "imagePullSecrets": [{"name": "registry"}], "service": {"type": "NodePort", "annotations": {"a": "b"}},
    "serviceAccount": {"create": True, "annotations": {"example.com/role": "writer"}},
    "podAnnotations": {"a": "b"}, "podLabels": {"team": "data"}, "priorityClassName": "high",
    "nodeSelector": {"pool": "data"},
    "tolerations": [{"key": "data", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 1000000}],
    "affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [
        {"weight": 1, "preference": {"matchExpressions": [{"key": "fast", "operator": "Exists"}]}}]}},
    "extraVolumes": [{"name": "backups", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "backups", "mountPath": "/backups"}]}


def output(*command, **more):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, **more).stdout


def tool(name):
    if shutil.which(name) is None:
        raise Skip(f"{name} is not installed")
    return name


def image():
    """The environment, user and command that the Dockerfile gives a container."""
    lines = dict(re.findall(r"^(ENV|USER|ENTRYPOINT|CMD) (.*)$", (ROOT / "packaging/Dockerfile").read_text(), re.M))
    env = dict(pair.split("=") for pair in lines["ENV"].split())
    return env, lines["USER"], json.loads(lines["ENTRYPOINT"]), json.loads(lines["CMD"])


class Container:
    count = 0

    def __init__(self, folder, host, env, user, command):
        Container.count += 1
        self.host, self.env, self.user, self.command, self.process = host, env, user, command, None
        self.net, self.address = f"c{Container.count}", f"10.77.0.{Container.count + 1}"
        self.root = Path(folder, self.net)
        self.log = Path(folder, f"{self.net}.log")
        libraries = re.findall(r"/\S+", subprocess.run(["ldd", harness.WEIR], capture_output=True, text=True).stdout)
        for source, target in [(harness.WEIR, "/usr/bin/weir"), *zip(libraries, libraries)]:
            self.path(target).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, self.path(target))
        for name in ("proc", "dev", "etc", "data"):
            self.path(name).mkdir()
        os.mknod(self.path("dev/null"), 0o020000, os.makedev(1, 3))
        self.path("dev/null").chmod(0o666)
        output("sh", "-ec", f"""
            ip netns add {self.net}
            ip link add {self.net} type veth peer name eth0 netns {self.net}
            ip link set {self.net} master hub up
            ip -n {self.net} address add {self.address}/24 dev eth0
            ip -n {self.net} link set eth0 up
            ip -n {self.net} link set lo up""")

    def path(self, inside):
        return self.root / inside.lstrip("/")

    def inside(self, command):
        enter = 'mount -t proc proc "$0/proc"; exec chroot --userspec="$USERSPEC" --groups= "$0" "$@"'
        settings = [f"{name}={value}" for name, value in self.env.items()]
        return ["ip", "netns", "exec", self.net, "env", "-i", f"PATH={os.environ['PATH']}", f"USERSPEC={self.user}",
                *settings, "sh", "-ec", enter, str(self.root), *command]

    def start(self):
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.inside(self.command), stdout=log, stderr=log)

    def ask(self, path, body=None, host=None, key=KEY, port=8080):
        """Status and body; status 0 if nothing answers."""
        assert self.process.poll() is None, self.log.read_text()
        headers = {**({"Authorization": f"Bearer {key}"} if key else {}), **({"Host": host} if host else {})}
        request = urllib.request.Request(f"http://{self.address}:{port}{path}", body, headers)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as answer:
                return answer.status, answer.read()
        except urllib.error.HTTPError as refusal:
            return refusal.code, refusal.read()
        except OSError:
            return 0, b""

    def send(self, number, host=None):
        event = json.dumps({"event_id": str(number)}).encode()
        wait_for(lambda: self.ask("/v1/streams/s/events", event, host)[0] == 200, f"event {number} is stored", 60)

    def count_events(self):
        return json.loads(self.ask("/v1/sql", b"SELECT count(*) FROM s")[1])["rows"]

    def cluster(self):
        return json.loads(self.ask("/v1/cluster")[1])


class Network:
    """Containers with a folder for their roots. Leaving it ends them."""

    def __enter__(self):
        self.folder, self.containers = tempfile.mkdtemp(prefix="weir-containers-"), []
        return self

    def add(self, *arguments):
        self.containers.append(Container(self.folder, *arguments))
        return self.containers[-1]

    def publish_names(self):
        hosts = "".join(f"{one.address} {one.host}\n" for one in self.containers)
        for one in self.containers:
            one.path("etc/hosts").write_text(hosts)

    def __exit__(self, failure, *_):
        for one in self.containers:
            if one.process:
                one.process.kill()
                one.process.wait()
                if failure:
                    print(f"--- {one.host}\n{one.log.read_text()[-2000:]}")
        shutil.rmtree(self.folder)


class Kubernetes:
    """etcd, an API server and its controllers on loopback. Commands run in a folder that has the chart."""

    def __enter__(self):
        self.folder, self.processes = Path(tempfile.mkdtemp(prefix="weir-kubernetes-")), []
        self.env = {**os.environ, "HOME": str(self.folder), "KUBECONFIG": str(self.folder / "config")}
        (self.folder / "packaging").symlink_to(ROOT / "packaging")
        return self

    def run(self, script):
        done = subprocess.run(["bash", "-eo", "pipefail", "-c", script], cwd=self.folder, env=self.env, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300)
        assert done.returncode == 0, f"{script}\n{done.stdout}"
        return done.stdout

    def spawn(self, program, options):
        with (self.folder / f"{program}.log").open("w") as log:
            self.processes.append(subprocess.Popen([tool(program), *options.split()], cwd=self.folder, env=self.env,
                                                   stdout=log, stderr=log))

    def start(self):
        """Afterwards the current namespace enforces the restricted policy."""
        tool("helm"), tool("kubectl")
        client, peer, port = harness.free_ports(3)
        self.run(f"""openssl genrsa -out accounts.key 2048; echo token,admin,1,system:masters > tokens
            kubectl config set-cluster test --server https://127.0.0.1:{port} --certificate-authority tls/apiserver.crt
            kubectl config set-credentials admin --token token
            kubectl config set-context test --cluster test --user admin --namespace data
            kubectl config use-context test""")
        etcd = f"http://127.0.0.1:{client}"
        self.spawn("etcd", f"--unsafe-no-fsync --listen-client-urls {etcd} --advertise-client-urls {etcd} "
                           f"--listen-peer-urls http://127.0.0.1:{peer}")
        self.spawn("kube-apiserver", f"""--etcd-servers {etcd} --bind-address 127.0.0.1 --secure-port {port}
            --advertise-address 10.77.0.1 --cert-dir tls --token-auth-file tokens --authorization-mode RBAC
            --service-cluster-ip-range 10.96.0.0/24 --service-account-issuer https://kubernetes.default.svc
            --service-account-key-file accounts.key --service-account-signing-key-file accounts.key""")
        wait_for(lambda: self.run("kubectl get --raw /readyz || sleep 1") == "ok", "the API server", 300)
        self.spawn("kube-controller-manager", "--kubeconfig config --leader-elect=false --secure-port 0 --controllers "
                   "statefulset,serviceaccount,garbagecollector,persistentvolume-binder")
        self.run("kubectl create namespace data; kubectl label namespace data "
                 "pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted")

    def apply(self, kind, name, version="v1", **members):
        text = json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name}, **members})
        self.run(f"kubectl apply -f - <<'END'\n{text}\nEND")

    def get(self, *words):
        return json.loads(output("kubectl", "get", "-o", "json", *words, env=self.env))

    def __exit__(self, failure, *_):
        for process in self.processes:
            process.kill()
            process.wait()
        for log in self.folder.glob("*.log") if failure not in (None, Skip) else []:
            print(f"--- {log.name}\n{log.read_text()[-1000:]}")
        shutil.rmtree(self.folder)


def commands_of(page, words):
    """The one block of a page of the manual that has these words."""
    text, = [text for _, _, text in blocks(os.path.join(MANUAL, page)) if words in text]
    return text


def render(*options, values=None):
    import yaml
    text = output(tool("helm"), "template", "shop", str(CHART), "--namespace", "data", *options, "--values", "-",
                  input=json.dumps(values or {}))
    return {(item["kind"], item["metadata"]["name"]): item.get("spec") for item in yaml.safe_load_all(text) if item}


def add_pod(network, stateful_set, number):
    """Does what the kubelet does with the pod's template."""
    name, pod = f"shop-{number}", stateful_set["template"]["spec"]
    container, rights = pod["containers"][0], pod["securityContext"]
    env, _, entry_point, _ = image()
    for item in container["env"]:
        assert "value" in item or item["valueFrom"] == {"fieldRef": {"fieldPath": "metadata.name"}}
        env[item["name"]] = re.sub(r"\$\((\w+)\)", lambda found: env[found.group(1)], item.get("value", name))
    made = network.add(f"{name}.{stateful_set['serviceName']}.data.svc.cluster.local", env,
                       f"{rights['runAsUser']}:{rights['runAsGroup']}", entry_point + container["args"])
    mounts = {mount["name"]: made.path(mount["mountPath"]) for mount in container["volumeMounts"]}
    (mounts["data"] / "lost+found").mkdir(mode=0o700)
    os.chown(mounts["data"], 0, rights["fsGroup"])
    mounts["data"].chmod(0o2775)
    (mounts["secret"] / "..data").mkdir(parents=True)
    for entry, text in (("cluster.secret", SECRET), ("keys", "\n".join(KEYS))):
        file = mounts["secret"] / "..data" / entry
        file.write_text(text)
        os.chown(file, 0, rights["fsGroup"])
        file.chmod(pod["volumes"][0]["secret"]["defaultMode"])
        (mounts["secret"] / entry).symlink_to(f"..data/{entry}")
    return made


def probe(stateful_set, pod, kind):
    container = stateful_set["template"]["spec"]["containers"][0]
    get = container[f"{kind}Probe"]["httpGet"]
    port = next(port["containerPort"] for port in container["ports"] if port["name"] == get["port"])
    return pod.ask(get["path"], key=None, port=port)[0]


def test_the_chart_lets_pods_find_each_other_before_they_are_ready():
    output(tool("helm"), "lint", "--strict", str(CHART))
    objects = render()
    assert objects["StatefulSet", "shop"]["podManagementPolicy"] == "Parallel"
    assert objects["Service", objects["StatefulSet", "shop"]["serviceName"]]["publishNotReadyAddresses"] is True
    assert objects["PodDisruptionBudget", "shop"]["maxUnavailable"] == 1
    two = subprocess.run(["helm", "template", str(CHART), "--set", "replicas=2"], capture_output=True, text=True)
    assert "replicas must be at least 3" in two.stderr


def test_the_charts_services_have_the_ports_that_the_settings_switch_on():
    def ports(service, **env):
        found = render(values={"env": env})["Service", service]["ports"]
        return [(port["name"], port["port"]) for port in found]
    http, kafka, postgres = ("http", 8080), ("kafka", 9092), ("postgres", 5432)
    assert ports("shop") == ports("shop", WEIR_KAFKA_LISTEN="off") == [http]
    assert ports("shop", **ALL_PORTS) == [http, kafka, postgres, ("tcp-7000", 7000), ("tcp-5514", 5514),
                                          ("udp-5514", 5514)]
    assert ports("shop-admin", **ALL_PORTS) == [http, postgres]
    assert render()["Service", "shop-admin"]["publishNotReadyAddresses"] is True


def test_the_chart_keeps_digits_and_refuses_misspelt_values():
    env = {"A": 1000000, "B": 0.5, "C": False, "D": "1e6", "WEIR_NODE_STOP_DELAY": "9s"}
    container, = render(values={"env": env})["StatefulSet", "shop"]["template"]["spec"]["containers"]
    assert [item["value"] for item in container["env"] if item["name"] in env] == [
        "1000000", "0.5", "false", "1e6", "9s"]
    for wrong, word in [("replica=5", "replica"), ("storage.sise=1Gi", "sise"), ("architecture=x86", "architecture"),
                        ("tolerations[0].efect=NoSchedule", "efect"), ("env.A.valuefrom.b=c", "valuefrom")]:
        done = subprocess.run(["helm", "template", str(CHART), "--set", wrong], capture_output=True, text=True)
        assert done.returncode != 0 and "schema" in done.stderr and word in done.stderr, done.stderr


def test_the_chart_names_no_file_for_a_secret_that_env_has():
    def files(**env):
        container, = render(values={"env": env})["StatefulSet", "shop"]["template"]["spec"]["containers"]
        return {item["name"]: item["value"] for item in container["env"] if item["name"].endswith("_FILE")}
    reference = {"valueFrom": {"secretKeyRef": {"name": "other", "key": "text"}}}
    assert files(WEIR_CLUSTER_SECRET=reference) == {"WEIR_AUTH_KEYS_FILE": "/etc/weir/keys"}
    assert files(WEIR_AUTH_KEYS=KEYS[0]) == {"WEIR_CLUSTER_SECRET_FILE": "/etc/weir/cluster.secret"}


def test_the_chart_limits_a_load_balancer_and_leaves_the_user_to_the_platform():
    objects = render(values={"service": {"type": "LoadBalancer", "loadBalancerSourceRanges": ["10.0.0.0/8"]},
                             "platformAssignsUser": True})
    assert objects["Service", "shop"]["loadBalancerSourceRanges"] == ["10.0.0.0/8"]
    rights = objects["StatefulSet", "shop"]["template"]["spec"]["securityContext"]
    assert rights["runAsNonRoot"] and not {"runAsUser", "runAsGroup", "fsGroup"} & set(rights)


def test_the_chart_names_its_namespace_and_refuses_a_release_name_that_cannot_work():
    text = output(tool("helm"), "template", "a" * 52, str(CHART), "-n", "data", "--set", "serviceAccount.create=true")
    assert text.count('\n  namespace: "data"\n') == text.count("\nkind: ") == 6
    for name in "a" * 53, "weir.prod", "1st":
        done = subprocess.run(["helm", "template", name, str(CHART)], capture_output=True, text=True)
        assert done.returncode != 0 and "the release's name must" in done.stderr, done.stderr


def test_the_chart_installs_upgrades_and_gets_larger_disks_on_a_real_api_server():
    with Kubernetes() as cluster:
        def pods(release):
            return cluster.get("pods", "-l", f"app.kubernetes.io/instance={release}")["items"]

        def installed():
            spec = cluster.get("statefulset", "weir")["spec"]
            return (spec["template"]["spec"]["containers"][0]["image"],
                    spec["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"])

        def claims():
            return [(claim["status"]["phase"], claim["spec"]["resources"]["requests"]["storage"])
                    for claim in cluster.get("pvc")["items"]]
        cluster.start()
        cluster.apply("StorageClass", "disks", "storage.k8s.io/v1", provisioner="kubernetes.io/no-provisioner",
                      allowVolumeExpansion=True)
        cluster.run("kubectl annotate storageclass disks storageclass.kubernetes.io/is-default-class=true")
        for number in range(3):
            cluster.apply("PersistentVolume", f"disk-{number}", spec={
                "storageClassName": "disks", "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"],
                "csi": {"driver": "disks.example", "volumeHandle": str(number)}})
        said = cluster.run(commands_of("containers.md", "> keys") + commands_of("containers.md", "helm install"))
        assert "violate" not in said and "keep the size" not in said, said
        wait_for(lambda: len(pods("weir")) == 3 and claims() == [("Bound", "100Gi")] * 3, "admitted pods", 120)
        assert "violates PodSecurity" in cluster.run("! kubectl run unrestricted --image weir")

        upgrade = re.search(r"`(helm upgrade [^`]*)`", Path(MANUAL, "containers.md").read_text()).group(1)
        assert "keep the size 100Gi" in cluster.run("helm upgrade weir packaging/helm/weir --set image=weir:bare")
        assert installed() == ("weir:bare", "100Gi")
        cluster.run(f"sed -i 's/^image: .*/image: weir:next/' weir.yaml; {upgrade}")
        assert installed() == ("weir:next", "100Gi")

        before = [pod["metadata"]["uid"] for pod in pods("weir")[:2]]  # the last one is being upgraded
        assert "keep the size" not in cluster.run(commands_of("runbooks.md", "--cascade=orphan"))
        assert installed() == ("weir:next", "200Gi") and claims() == [("Bound", "200Gi")] * 3
        wait_for(lambda: all(pod["metadata"].get("ownerReferences") for pod in pods("weir")), "adopted pods", 60)
        assert [pod["metadata"]["uid"] for pod in pods("weir")[:2]] == before

        cluster.apply("PriorityClass", "high", "scheduling.k8s.io/v1", value=10)
        (cluster.folder / "all.json").write_text(json.dumps(ALL_VALUES))
        assert "Warning" not in cluster.run("helm install shop packaging/helm/weir -f all.json")
        wait_for(lambda: len(pods("shop")) == 3, "admitted pods with all values", 120)
        pod = pods("shop")[0]
        spec = pod["spec"]
        assert spec["serviceAccountName"] == "shop" and spec["imagePullSecrets"] == ALL_VALUES["imagePullSecrets"]
        assert cluster.get("serviceaccount", "shop")["metadata"]["annotations"]["example.com/role"] == "writer"
        assert ALL_VALUES["tolerations"][0] in spec["tolerations"] and spec["priority"] == 10
        assert spec["nodeSelector"] == {"kubernetes.io/arch": "amd64", "pool": "data"}
        assert set(spec["affinity"]) == {"nodeAffinity", "podAntiAffinity"}
        assert spec["topologySpreadConstraints"][0]["labelSelector"]["matchLabels"].items() < \
            pod["metadata"]["labels"].items()
        assert "/backups" in [mount["mountPath"] for mount in spec["containers"][0]["volumeMounts"]]
        assert cluster.get("service", "shop")["spec"]["type"] == "NodePort"


def test_the_charts_pods_form_a_cluster_restart_in_turn_and_take_a_fourth():
    stateful_set = render(values={"env": ALL_PORTS})["StatefulSet", "shop"]
    with Network() as network:
        def become_ready(*pods):
            wait_for(lambda: all(probe(stateful_set, pod, "readiness") == 200 for pod in pods), "ready pods", 90)

        pods = [add_pod(network, stateful_set, number) for number in range(stateful_set["replicas"])]
        for pod in pods:
            pod.start()
        for pod in pods:  # DNS does not know the pods yet
            wait_for(lambda: probe(stateful_set, pod, "startup") == 200, "the startup probe", 60)
            assert (probe(stateful_set, pod, "liveness"), probe(stateful_set, pod, "readiness")) == (200, 503)
        network.publish_names()
        become_ready(*pods)
        kcat = [tool("kcat"), "-LJ", "-b", f"{pods[1].address}:9092", "-Xsecurity.protocol=SASL_PLAINTEXT",
                "-Xsasl.mechanism=PLAIN", "-Xsasl.username=ops", f"-Xsasl.password={KEY}"]
        wait_for(lambda: {broker["name"] for broker in json.loads(output(*kcat, stderr=subprocess.DEVNULL))["brokers"]}
                 == {f"{pod.host}:9092" for pod in pods}, "each pod has its own address for Kafka clients", 60)
        assert pods[0].ask("/v1/sql", b"SELECT 1", host="shop-admin.data:8080")[0] == 200
        for number, pod in enumerate(reversed(pods)):
            wait_for(lambda: pod.cluster()["highly_available"], "a highly available cluster", 60)
            pod.process.terminate()
            assert pod.process.wait(60) == 0 and "node.stop_delay" in pod.log.read_text()
            next(other for other in pods if other is not pod).send(number, host="shop.data.svc:8080")
            pod.start()
            become_ready(pod)
        assert [pod.count_events() for pod in pods] == [[[3]]] * 3

        fourth = add_pod(network, render("--set", "replicas=4")["StatefulSet", "shop"], 3)
        network.publish_names()
        fourth.start()
        add = pods[0].inside(["/usr/bin/weir", "node", "add", "shop-3", "--api-key", KEY])
        wait_for(lambda: subprocess.run(add, capture_output=True).returncode == 0, "weir node add", 60)
        become_ready(fourth)
        assert fourth.count_events() == [[3]]


def test_the_compose_file_runs_a_cluster_that_survives_a_kill():
    given = {"WEIR_CLUSTER_SECRET": SECRET, "WEIR_AUTH_KEYS": ",".join(KEYS), "WEIR_HEALTH_KEY": HEALTH_KEY}
    rendered = output(tool("docker-compose"), "-f", str(ROOT / "packaging/compose.yaml"), "config", "--format", "json",
                      env={**os.environ, **given})
    services = json.loads(rendered)["services"]
    build = services["n1"]["build"]
    assert (build["context"], build["dockerfile"]) == (str(ROOT), "packaging/Dockerfile")
    env, user, entry_point, command = image()
    with Network() as network:
        nodes = [network.add(name, {**env, **service["environment"]}, user, entry_point + command)
                 for name, service in services.items()]
        network.publish_names()

        def is_healthy(node):
            kind, *check = services[node.host]["healthcheck"]["test"]
            return kind == "CMD" and subprocess.run(node.inside(check), capture_output=True).returncode == 0

        assert not is_healthy(nodes[0])
        for node in nodes:
            shutil.chown(node.path(services[node.host]["volumes"][0]["target"]), *map(int, user.split(":")))
            node.start()
        wait_for(lambda: all(map(is_healthy, nodes)) and nodes[0].cluster()["highly_available"], "healthy nodes", 90)
        nodes[0].send(1)
        nodes[0].process.kill()
        nodes[0].process.wait()
        nodes[1].send(2, host="n2:8080")
        nodes[0].start()
        wait_for(lambda: is_healthy(nodes[0]), "the node is healthy again", 60)
        assert nodes[0].count_events() == [[2]]


def main():
    if len(sys.argv) < 2:
        print(__doc__.split("\n")[0], file=sys.stderr)
        return 2
    if os.geteuid() != 0 or shutil.which("ip") is None:
        print("SKIPPED containers: needs root and iproute2\n0 passed, 0 failed, 1 skipped")
        return 0
    if "CONTAINERS_ARE_ISOLATED" not in os.environ:
        # In namespaces of its own, the test changes nothing of this machine's network, and reaches nothing beyond it.
        prepare = """mkdir -p /run/netns; mount -t tmpfs none /run/netns; ip link set lo up
            ip link add hub type bridge; ip address add 10.77.0.1/24 dev hub; ip link set hub up; exec "$@" """
        os.execvpe("unshare", ["unshare", "--net", "--mount", "sh", "-ec", prepare, "sh", sys.executable, *sys.argv],
                   {**os.environ, "CONTAINERS_ARE_ISOLATED": "1"})
    harness.WEIR = os.path.abspath(sys.argv[1])
    return run_all([(name, test) for name, test in globals().items() if name.startswith("test_")], sys.argv[2:])


if __name__ == "__main__":
    sys.exit(main())
