import { join } from "node:path";
import ts from "typescript";
import { root } from "../world/support/root";

/** As much of the packages beside this one as the pages use; the real ones are several hundred megabytes. */
const OTHERS = `
type Value = import("@pulumi/pulumi").Input<string>;
type Creates<Args> = new (name: string, args: Args, options?: object) => import("@pulumi/pulumi").CustomResource;
declare module "@pulumi/aws" {
    import * as pulumi from "@pulumi/pulumi";
    export namespace ec2 {
        interface InstanceArgs {
            ami: pulumi.Input<string>;
            instanceType: pulumi.Input<string>;
            subnetId?: pulumi.Input<string>;
            keyName?: pulumi.Input<string>;
            privateIp?: pulumi.Input<string>;
            vpcSecurityGroupIds?: pulumi.Input<pulumi.Input<string>[]>;
            sourceDestCheck?: pulumi.Input<boolean>;
            rootBlockDevice?: { volumeSize?: number };
        }
        const Subnet: Creates<{ vpcId: Value; cidrBlock?: Value; availabilityZone?: Value }>;
        const RouteTable: Creates<{ vpcId: Value; routes?: { cidrBlock?: Value; natGatewayId?: Value }[] }>;
        const RouteTableAssociation: Creates<{ routeTableId: Value; subnetId?: Value }>;
        const SecurityGroup: Creates<{ vpcId?: Value }>;
        const LaunchTemplate: new (name: string, args: object) => pulumi.CustomResource & { latestVersion: pulumi.Output<number> };
        class Instance extends pulumi.CustomResource {
            constructor(name: string, args: InstanceArgs, options?: pulumi.CustomResourceOptions);
            readonly privateIp: pulumi.Output<string>;
            readonly privateDns: pulumi.Output<string>;
        }
        function getInstancesOutput(args?: {
            filters?: { name: pulumi.Input<string>; values: pulumi.Input<string>[] }[];
            instanceStateNames?: pulumi.Input<string>[];
        }): pulumi.Output<{ ids: string[] }>;
    }
    export namespace autoscaling {
        const Group: new (name: string, args: object, options?: object) => { name: pulumi.Output<string> };
    }
    export namespace lb {
        type WithArn = pulumi.CustomResource & Record<"arn" | "dnsName", pulumi.Output<string>>;
        const LoadBalancer: new (name: string, args: object) => WithArn;
        const TargetGroup: new (name: string, args: object) => WithArn;
        const Listener: Creates<object>;
        const TargetGroupAttachment: Creates<{ targetGroupArn: Value; targetId: Value }>;
    }
    export namespace vpc {
        interface SecurityGroupIngressRuleArgs {
            securityGroupId: Value;
            ipProtocol: Value;
            cidrIpv4?: Value;
            referencedSecurityGroupId?: Value;
            fromPort?: number;
            toPort?: number;
        }
        const SecurityGroupIngressRule: Creates<SecurityGroupIngressRuleArgs>;
        const SecurityGroupEgressRule: Creates<SecurityGroupIngressRuleArgs>;
    }
}
declare module "@pulumi/openstack" {
    import * as pulumi from "@pulumi/pulumi";
    export namespace compute {
        interface InstanceArgs {
            imageName?: pulumi.Input<string>;
            flavorName?: pulumi.Input<string>;
            keyPair?: pulumi.Input<string>;
            networks?: pulumi.Input<pulumi.Input<{ uuid?: Value }>[]>;
            securityGroups?: Value[];
        }
        class Instance extends pulumi.CustomResource {
            constructor(name: string, args?: InstanceArgs, options?: pulumi.CustomResourceOptions);
            readonly accessIpV4: pulumi.Output<string>;
        }
    }
    export namespace networking {
        interface SecGroupRuleArgs {
            securityGroupId: Value;
            direction: Value;
            ethertype: Value;
            protocol?: Value;
            remoteIpPrefix?: Value;
            remoteGroupId?: Value;
            portRangeMin?: number;
            portRangeMax?: number;
        }
        const Network: new (name: string) => pulumi.CustomResource;
        const Subnet: Creates<{ networkId: Value; cidr?: Value; dnsNameservers?: Value[] }>;
        const RouterInterface: Creates<{ routerId: Value; subnetId?: Value }>;
        const SecGroup: new (name: string) => pulumi.CustomResource & { name: pulumi.Output<string> };
        const SecGroupRule: Creates<SecGroupRuleArgs>;
    }
}
declare module "@pulumi/kubernetes" {
    import * as pulumi from "@pulumi/pulumi";
    interface ProviderArgs {
        kubeconfig?: pulumi.Input<string>;
        clusterIdentifier?: pulumi.Input<string>;
    }
    export class Provider extends pulumi.ProviderResource {
        constructor(name: string, args?: ProviderArgs, options?: pulumi.ResourceOptions);
    }
    export namespace core.v1 {
        interface NamespaceArgs {
            metadata?: pulumi.Input<{ name?: pulumi.Input<string> }>;
        }
        class Namespace extends pulumi.CustomResource {
            constructor(name: string, args?: NamespaceArgs, options?: pulumi.CustomResourceOptions);
        }
    }
    export namespace apps.v1 {
        interface Pod {
            metadata: { labels: Record<string, string> };
            spec: { containers: { name: string; image?: string }[] };
        }
        interface DeploymentArgs {
            spec?: { replicas?: number; selector: { matchLabels?: Record<string, string> }; template: Pod };
        }
        class Deployment extends pulumi.CustomResource {
            constructor(name: string, args?: DeploymentArgs, options?: pulumi.CustomResourceOptions);
        }
    }
}
`;

/** As `pulumi new typescript` writes it, and strict. */
const OPTIONS: ts.CompilerOptions = {
    strict: true,
    noEmit: true,
    target: ts.ScriptTarget.ES2020,
    module: ts.ModuleKind.Node16,
    moduleResolution: ts.ModuleResolutionKind.Node16,
    noUnusedLocals: true,
    skipLibCheck: true,
    types: ["node"],
};

/** What the compiler says against programs of users, by file names that tell where they are from. */
export function complaintsAbout(programs: ReadonlyMap<string, string>): string[] {
    // In the repository, so that `pulumi-mke` and the SDK are found as in a project of its own.
    const named = [...programs, ["others.d.ts", OTHERS] as const];
    const files = new Map(named.map(([name, text]) => [join(root, name), text]));
    const host = ts.createCompilerHost(OPTIONS);
    const textOf = (path: string): string | undefined => files.get(path) ?? host.readFile(path);
    const compiler = ts.createProgram([...files.keys()], OPTIONS, {
        ...host,
        fileExists: (path) => files.has(path) || host.fileExists(path),
        readFile: textOf,
        getSourceFile: (path, language) => {
            const text = textOf(path);
            return text === undefined ? undefined : ts.createSourceFile(path, text, language);
        },
    });
    return ts.getPreEmitDiagnostics(compiler).map((found) => ts.formatDiagnostic(found, host));
}
