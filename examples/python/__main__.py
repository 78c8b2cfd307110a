import pulumi
import pulumi_mke as mke

config = pulumi.Config()
controllers = config.require_object("controllers")
workers = config.get_object("workers") or []

cluster = mke.Cluster(
    "prod",
    connection={"user": "root", "private_key": config.require_secret("privateKey")},
    control_plane={"hosts": {address: {"host": address} for address in controllers}},
    pools={
        "worker": {
            "hosts": {address: {"host": address} for address in workers},
            "labels": {"zone": "a"},
            "max_unavailable": 1,
        },
    },
)

pulumi.export("members", cluster.members)
pulumi.export("drift", cluster.drift)
