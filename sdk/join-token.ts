import type * as pulumi from "@pulumi/pulumi";
import { JOIN_TOKEN_FIELDS } from "../provider/inputs/join-token";
import type { ClusterArgs, ConnectionArgs } from "./connection-args";
import { buildOwnerId } from "./owner";
import { sdk } from "./program-sdk";
import { argsWithSecrets, markFieldSecret, secretIfCredentials } from "./properties";
import { joinTokenStub } from "./stub";
import { requireWithinLimits } from "./validate-input";

/** Where a join token's user data gets k0s. The version is always the controllers'. */
export interface JoinTokenK0sArgs {
    /**
     * URL of a directory with `<version>/k0s-<version>-<arch>` and `<version>/sha256sums.txt`. `http://` requires
     * `checksums`. Default: k0s's releases on GitHub.
     */
    mirror?: pulumi.Input<string>;
    /** SHA-256 checksums by file name, such as `k0s-v1.37.4+k0s.0-amd64`. Default: those in `sha256sums.txt`. */
    checksums?: pulumi.Input<Readonly<Record<string, pulumi.Input<string>>>>;
    /** Path of the binary. One that has the right checksum is not downloaded again. Default `/usr/local/bin/k0s`. */
    installPath?: pulumi.Input<string>;
}

/** Inputs of a join token. Changes reach only the machines that are launched afterwards. */
export interface MkeJoinTokenArgs {
    /** The cluster to join, normally a control plane's `cluster` output. Requires `spec.api.externalAddress`. */
    cluster: pulumi.Input<ClusterArgs>;
    /** SSH settings for controllers that have none in `cluster`. Default: root on port 22, using the SSH agent. */
    connection?: pulumi.Input<ConnectionArgs>;
    /**
     * Lifetime in hours, or `false` for no expiry. `pulumi up` replaces the token after half that time, and when this
     * input changes. Default 2160 (90 days).
     */
    expiresAfter?: pulumi.Input<number | false>;
    /** Changing any of these values replaces the token. Default: none. */
    triggers?: pulumi.Input<readonly unknown[]>;
    /** Where the user data gets k0s. Default: the official release. */
    k0s?: pulumi.Input<JoinTokenK0sArgs>;
    /**
     * Shell command that prints the Node's name, such as `hostname -f`. Runs as root on each machine before it joins.
     * AWS's cloud controller manager requires the instance's private DNS name. Default: the Node gets the host name.
     */
    nodeNameCommand?: pulumi.Input<string>;
    /**
     * Labels that each Node registers with. In `kubernetes.io` and `k8s.io`, only `node.kubernetes.io`,
     * `kubelet.kubernetes.io`, `topology.kubernetes.io/zone` and `topology.kubernetes.io/region` are allowed. Default: none.
     */
    labels?: pulumi.Input<Readonly<Record<string, pulumi.Input<string>>>>;
    /** Taints that each Node registers with, as `key=value:Effect` or `key:Effect`. Default: none. */
    taints?: pulumi.Input<readonly pulumi.Input<string>[]>;
    /** Extra flags of `k0s install worker`, one per entry, such as `--profile=large`. Default: none. */
    installFlags?: pulumi.Input<readonly pulumi.Input<string>[]>;
    /** Environment variables of the k0s service. Proxy variables also apply to the download. Default: none. */
    environment?: pulumi.Input<Readonly<Record<string, pulumi.Input<string>>>>;
    /** k0s's data directory. Default `/var/lib/k0s`. */
    dataDir?: pulumi.Input<string>;
    /** The kubelet's root directory. Default `<dataDir>/kubelet`. */
    kubeletRootDir?: pulumi.Input<string>;
    /** Timeout of each connection to the cluster, with its requests, in seconds. Default 60. */
    timeout?: pulumi.Input<number>;
}

const SECRET_OUTPUTS = ["token", "userData"];
const OUTPUTS = [...SECRET_OUTPUTS, "tokenId", "expiresAt", "joinAddress", "k0sVersion", "clusterId", "drift"];

/**
 * A worker token and user data, for machines that join by themselves, such as those of an Auto Scaling group. Deleting
 * the resource revokes the token; workers that have joined stay. Not for MKE clusters.
 *
 * **Warning:** user data is readable on the instance, and the token can obtain the credentials of any Node.
 */
export class MkeJoinToken extends sdk.dynamic.Resource {
    /** The content of k0s's `--token-file`. Secret. */
    declare readonly token: pulumi.Output<string>;
    /** A shell script that installs k0s, verifies its checksum and joins. Secret. */
    declare readonly userData: pulumi.Output<string>;
    /** `userData` in base64, as an EC2 launch template requires. Secret. */
    readonly userDataBase64: pulumi.Output<string>;
    /** The token's ID in `k0s token list`. */
    declare readonly tokenId: pulumi.Output<string>;
    /** When the token expires, in RFC 3339. Undefined if it never does. */
    declare readonly expiresAt: pulumi.Output<string | undefined>;
    /** URL of the API server that workers join through. */
    declare readonly joinAddress: pulumi.Output<string>;
    /** The k0s version that `userData` installs. */
    declare readonly k0sVersion: pulumi.Output<string>;
    /** UID of the cluster's `kube-system` namespace. */
    declare readonly clusterId: pulumi.Output<string>;
    /** What the last refresh found, such as a revoked token: one sentence each. */
    declare readonly drift: pulumi.Output<readonly string[]>;

    constructor(name: string, args: MkeJoinTokenArgs, opts?: pulumi.CustomResourceOptions) {
        requireWithinLimits(name, args);
        const properties = {
            ...Object.fromEntries(OUTPUTS.map((output) => [output, undefined])),
            ...argsWithSecrets(args, JOIN_TOKEN_FIELDS),
            ...markFieldSecret(args, "k0s", "mirror", secretIfCredentials),
            owner: buildOwnerId(name, opts?.parent),
            intent: { phase: sdk.runtime.isDryRun() ? "preview" : "update" },
        };
        const additionalSecretOutputs = [...SECRET_OUTPUTS, ...(opts?.additionalSecretOutputs ?? [])];
        super(joinTokenStub, name, properties, { ...opts, additionalSecretOutputs }, "mke", "JoinToken");
        // The output is undefined under Pulumi's mocks.
        this.userDataBase64 = this.userData.apply((text: string | undefined) =>
            Buffer.from(text ?? "").toString("base64"),
        );
    }
}
