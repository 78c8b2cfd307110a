import os
import shutil

import pulumi
import pulumi_mke as mke

if not (shutil.which("node") and os.path.isdir("node_modules")):
    raise pulumi.RunError("pulumi-mke needs Node.js 26 or newer and node_modules: run `npm ci`")

config = pulumi.Config()
controllers = config.require_object("controllers")
workers = config.get_object("workers") or []

cluster = mke.Cluster(
    "prod",
    connection={"user": "root", "private_key": config.require_secret("privateKey")},
    control_plane={
        "hosts": {address: {"host": address} for address in controllers},
    },
    pools={
        "worker": {
            "hosts": {address: {"host": address} for address in workers},
            "labels": {"zone": "a"},
        },
    },
)

pulumi.export("members", cluster.members)
pulumi.export("drift", cluster.drift)
