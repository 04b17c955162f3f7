"""A real Kubernetes of one node in a container without a network, and the images that run on it."""
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "compose"))
from engine import BUILD, ROOT, await_that, make_package, run  # noqa: E402

# No volume is used twice, and the tests together claim about 55.
VOLUMES = 80


def build_image(name, dockerfile, files):
    """`files` maps their names in the build's context to their sources."""
    with tempfile.TemporaryDirectory() as folder:
        for target, source in files.items():
            shutil.copy(source, pathlib.Path(folder, target))
        pathlib.Path(folder, "Dockerfile").write_text(dockerfile)
        run("docker", "build", "--quiet", "--tag", name, folder)


def build_images(programs):
    """The image of this checkout, as its Dockerfile makes it; and that image with the load."""
    make_package()
    run("docker", "build", "--quiet", "--tag", "flotilla-test:new", "--target", "from-package", "--file",
        "deploy/compose/Dockerfile", ".",
        cwd=ROOT)
    build_image("flotilla-test:load", "FROM flotilla-test:new\nCOPY load /usr/bin/\n",
                {"load": BUILD / "bin" / "flotilla-history-load"})
    build_image("flotilla-test-pause:1", 'FROM scratch\nCOPY pause /\nUSER 65535\nENTRYPOINT ["/pause"]\n',
                {"pause": programs / "pause"})
    # The official image has the same entry point.
    build_image("flotilla-test:tidb", 'FROM debian:bookworm-slim\nCOPY tidb-server /\nENTRYPOINT ["/tidb-server"]\n',
                {"tidb-server": run(ROOT / "tests/interop/tidb/build", "tidb-server").splitlines()[-1]})
    run("docker", "build", "--quiet", "--tag", "flotilla-test-node", HERE / "node")
    return ["flotilla-test:new", "flotilla-test:load", "flotilla-test:tidb", "flotilla-test-pause:1"]


class Node:
    """The checkout's deploy/ is at /deploy, and `folder` at /files."""

    def __init__(self, programs, images, folder):
        mounts = {programs: "/programs", HERE / "node": "/node", ROOT / "deploy": "/deploy", folder: "/files"}
        # Overlays need real directories below them, which these volumes are.
        volumes = ["/state", "/var/lib/containerd", "/var/lib/kubelet",
                   *(f"{source}:{target}:ro" for source, target in mounts.items())]
        self.id = run("docker", "run", "--detach", "--init", "--network", "none", "--cgroupns", "private", "--hostname", "node",
                      *(f"--cap-add={name}" for name in ("SYS_ADMIN", "NET_ADMIN", "SYS_PTRACE", "DAC_READ_SEARCH")),
                      "--security-opt", "seccomp=unconfined", *(f"--volume={volume}" for volume in volumes),
                      "flotilla-test-node", "/node/start")
        self.images = images

    def await_ready(self):
        def is_ready():
            assert run("docker", "inspect", "--format", "{{.State.Running}}", self.id) == "true", run("docker", "logs", self.id)
            return self.attempt("kubectl", "wait", "node/node", "--for", "condition=Ready", "--timeout", "5s").returncode == 0

        await_that("the node is ready", is_ready, 300)
        self.load_images(*self.images)
        self.run("mkdir", "-p", *(f"/state/volumes/{number}" for number in range(VOLUMES)))
        here = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}
        self.apply(*({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"},
                      "spec": {"capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"],
                               "nodeAffinity": {"required": here},
                               "local": {"path": f"/state/volumes/{number}"}}} for number in range(VOLUMES)))

    def load_images(self, *images):
        with subprocess.Popen(["docker", "save", *images], stdout=subprocess.PIPE) as save:
            run("docker", "exec", "--interactive", self.id, "ctr", "--namespace", "k8s.io", "images", "import", "-",
                stdin=save.stdout)

    def close(self):
        run("docker", "rm", "--force", "--volumes", self.id)

    def run(self, *command, stdin=""):
        return run("docker", "exec", "--interactive", self.id, *command, input=stdin)

    def attempt(self, *command):
        return subprocess.run(["docker", "exec", self.id, *map(str, command)], capture_output=True, text=True, check=False)

    def apply(self, *objects):
        self.run("kubectl", "apply", "--filename", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
