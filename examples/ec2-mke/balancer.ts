import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";

/** k0s's join API. Closing it fails the health check while the Kubernetes API keeps serving. */
const HEALTH_PORT = 9443;
const REJECT_CHECKS = `INPUT -p tcp --dport ${HEALTH_PORT} -j REJECT --reject-with tcp-reset`;

/** A controller fails its health checks before it stops, and waits: the balancer may send it new connections for another 129 s. */
export const hooks = {
    leaveBalancer: [`iptables -w -C ${REJECT_CHECKS} 2>/dev/null || iptables -w -I ${REJECT_CHECKS}`, "sleep 130"],
    afterStart: [`if iptables -w -C ${REJECT_CHECKS} 2>/dev/null; then iptables -w -D ${REJECT_CHECKS}; fi`],
};

/** MKE's dashboard and login, the Kubernetes API, konnectivity and the join API. */
const LISTENERS = [443, 6443, 8132, 9443];

/** Registers a controller with the existing target groups. Returns the resources that its node must depend on. */
export function attach(
    name: string,
    instance: aws.ec2.Instance,
    options: pulumi.CustomResourceOptions,
): pulumi.Resource[] {
    const config = new pulumi.Config();
    const targetId = config.get("targetType") === "ip" ? instance.privateIp : instance.id;
    return LISTENERS.map((port) => {
        const targetGroupArn = config.require(`targetGroup-${port}`);
        return new aws.lb.TargetGroupAttachment(`${name}-${port}`, { targetGroupArn, targetId }, options);
    });
}
