/** Stand-ins for `@pulumi/aws` and `@pulumi/openstack`: the given instances, and `classOf(type)` for each network resource. */
export function cloudPackages(
    classOf: (type: string) => unknown,
    { ec2, compute, lb }: { readonly lb?: object; readonly ec2: object; readonly compute: object },
): Record<string, unknown> {
    const classes = (...types: string[]): object => Object.fromEntries(types.map((type) => [type, classOf(type)]));
    return {
        "@pulumi/aws": {
            ec2: { ...classes("Subnet", "RouteTable", "RouteTableAssociation", "SecurityGroup"), ...ec2 },
            lb: { ...classes("LoadBalancer", "TargetGroup", "Listener", "TargetGroupAttachment"), ...lb },
            vpc: classes("SecurityGroupIngressRule", "SecurityGroupEgressRule"),
        },
        "@pulumi/openstack": {
            compute,
            networking: classes("Network", "Subnet", "RouterInterface", "SecGroup", "SecGroupRule"),
        },
    };
}
