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

const KONNECTIVITY_PORT = 8132;

export interface BalancerArgs {
    vpcId: pulumi.Input<string>;
    subnets: pulumi.Input<string>[];
    securityGroups: pulumi.Input<string>[];
    /** Maps each listener's port to a port of the controllers. */
    ports: Record<number, number>;
}

export interface Balancer {
    dnsName: pulumi.Output<string>;
    /** Registers a controller for every port. Returns the resources that its node must depend on. */
    attach(name: string, address: pulumi.Input<string>, options: pulumi.CustomResourceOptions): pulumi.Resource[];
}

/** An internal network load balancer. */
export function createBalancer({ vpcId, ports, ...placement }: BalancerArgs): Balancer {
    const { arn: loadBalancerArn, dnsName } = new aws.lb.LoadBalancer("api", {
        ...placement,
        loadBalancerType: "network",
        internal: true,
        enableCrossZoneLoadBalancing: true,
    });
    const forwards = Object.entries(ports).map(([listenPort, port]) => {
        const { arn: targetGroupArn } = new aws.lb.TargetGroup(`api-${listenPort}`, {
            vpcId,
            port,
            protocol: "TCP",
            targetType: "ip",
            // With preservation, a controller's connection fails whenever the balancer sends it back to that controller.
            preserveClientIp: "false",
            healthCheck: {
                protocol: "TCP",
                // Konnectivity's agents must reach a departing controller too, or its calls to webhooks fail.
                port: String(port === KONNECTIVITY_PORT ? port : HEALTH_PORT),
                interval: 10,
                healthyThreshold: 2,
                unhealthyThreshold: 2,
            },
            // Lets requests in flight finish during `leaveBalancer`.
            targetHealthStates: [{ enableUnhealthyConnectionTermination: false, unhealthyDrainingInterval: 300 }],
        });
        const listener = new aws.lb.Listener(`api-${listenPort}`, {
            loadBalancerArn,
            port: Number(listenPort),
            protocol: "TCP",
            defaultActions: [{ type: "forward", targetGroupArn }],
        });
        return { port, targetGroupArn, listener };
    });
    return {
        dnsName,
        attach: (name, targetId, options) =>
            forwards.flatMap(({ port, targetGroupArn, listener }) => [
                listener,
                new aws.lb.TargetGroupAttachment(`${name}-${port}`, { targetGroupArn, targetId }, options),
            ]),
    };
}
