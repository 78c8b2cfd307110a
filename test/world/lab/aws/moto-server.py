"""Runs moto in the empty network namespace that moto.ts creates: moto-server.py SOCKET

The tests are outside the namespace. They POST the JSON arguments of a boto3 method to /SERVICE/METHOD on the Unix socket.
"""

import functools
import json
import os
import subprocess
import sys
from urllib.parse import urlparse

import boto3
from moto.core.types import Base64EncodedString
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models.instances import Instance, InstanceBackend
from moto.ec2.models.launch_templates import LaunchTemplateVersion
from moto.ec2.models.subnets import Subnet
from moto.server import ThreadedMotoServer
from werkzeug import Request, Response, run_simple

client = functools.cache(boto3.client)
request_ip = Subnet.request_ip
prep_nics = Instance.prep_nics
run_instances = InstanceBackend.run_instances


def request_released_ip(subnet, ip, instance):
    """EC2 releases a terminated instance's private address, which moto does not."""
    holder = subnet._subnet_ips.get(ip)
    if holder is not None and holder.state == "terminated":
        subnet.del_subnet_ip(ip)
    request_ip(subnet, ip, instance)


def prep_nics_and_groups(instance, *args, **kwargs):
    """EC2 reports the security groups of the primary network interface as the instance's, which moto does not."""
    prep_nics(instance, *args, **kwargs)
    instance.security_groups = list(instance.nics[0].group_set)


def run_unless_full(backend, *args, **kwargs):
    """A subnet with the tag `full` has no capacity. The provider would retry EC2's own error code for most of an hour."""
    interfaces = [kwargs, *(kwargs.get("nics") or [])]
    subnets = [one.get("subnet_id") or one.get("SubnetId") for one in interfaces]
    if any(tag["key"] == "full" for one in filter(None, subnets) for tag in backend.get_subnet(one).get_tags()):
        raise EC2ClientError("Unsupported", "This zone has no capacity.")
    return run_instances(backend, *args, **kwargs)


def typed_user_data(version):
    """moto stores the user data of a template's later versions as a plain string, and then fails to launch them."""
    user_data = version.data.get("UserData")
    return Base64EncodedString(user_data) if isinstance(user_data, str) else user_data


@Request.application
def call_boto(request):
    _, service, method = request.path.split("/")
    try:
        result = getattr(client(service), method)(**json.loads(request.data))
    except Exception as error:
        return Response(str(error), status=500)
    return Response(json.dumps(result, default=str))


Subnet.request_ip = request_released_ip
Instance.prep_nics = prep_nics_and_groups
InstanceBackend.run_instances = run_unless_full
LaunchTemplateVersion.user_data = property(typed_user_data)
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
endpoint = urlparse(os.environ["AWS_ENDPOINT_URL"])
ThreadedMotoServer(endpoint.hostname, endpoint.port).start()
run_simple(f"unix://{sys.argv[1]}", 0, call_boto)
