/** Inputs that specify how to connect to a host and to its cluster. */
import type { Input } from "@pulumi/pulumi";

/** SSH settings of a host or bastion host. Names, units and defaults match the connection of `@pulumi/command`. */
interface LoginArgs {
    /** SSH user. On a node, a user other than root needs `sudo`, either passwordless or with `sudoPassword`. Default: `root`. */
    user?: Input<string>;
    /** SSH port, 1 to 65535. Default: 22. */
    port?: Input<number>;
    /**
     * Contents (not the path) of a private key in OpenSSH, PEM (including PKCS#8) or PuTTY version 2 format. An encrypted key
     * requires `privateKeyPassword`. Stored as a secret. The key in the environment variable `PULUMI_MKE_PRIVATE_KEY` is tried next.
     */
    privateKey?: Input<string>;
    /** Passphrase of `privateKey`. Stored as a secret. */
    privateKeyPassword?: Input<string>;
    /** SSH password, tried after the private keys. Stored as a secret. */
    password?: Input<string>;
    /**
     * Path of an SSH agent socket on the machine that runs Pulumi, tried after the private keys and before `password`.
     * Default: `SSH_AUTH_SOCK`, tried last.
     */
    agentSocketPath?: Input<string>;
    /**
     * The host key that this host must present, as a public key (`ssh-ed25519 AAAA…`) or a fingerprint (`SHA256:…`). A mismatch
     * fails the connection without a retry. A bastion host has its own `proxy.hostKey`.
     *
     * Default: the first key that the node's own host presents is pinned in state, also for the stack's other nodes. The keys of
     * other hosts (other stacks' controllers, bastion hosts) are not verified, except against known_hosts with `openSsh`.
     *
     * Set to `"any"` to turn host key verification off: any key is accepted, none is pinned, and known_hosts is ignored.
     */
    hostKey?: Input<string>;
    /**
     * Number of times to retry a failed connection attempt; -1 retries until `timeouts.connect` expires. With -1 and no `password`,
     * a rejected key is retried too at first contact, because a new machine may not have installed it yet. Default: 10, but -1
     * while a node is created, unless `adopt` is "required" and the machine is not from the `machine` callback.
     */
    dialErrorLimit?: Input<number>;
    /** Timeout of one connection attempt in seconds; 0 allows up to 120. Default: 15. */
    perDialTimeout?: Input<number>;
}

/** SSH connection settings of a host. Changing them never replaces a node. */
export interface ConnectionArgs extends LoginArgs {
    /** Accepted so that a connection object can be shared with `@pulumi/command`. Must equal the `host` it is used for. */
    host?: Input<string>;
    /** A bastion host to connect through. Cannot be combined with `openSsh`. Default: connect directly. */
    proxy?: Input<ProxyConnectionArgs>;
    /** Password for `sudo`, passed on standard input. Stored as a secret. Default: `sudo` must not require a password. */
    sudoPassword?: Input<string>;
    /**
     * Set to `"command"` if the host's sshd forbids port forwarding. Each TCP connection from the host, such as one to etcd or
     * the Kubernetes API, then runs over the standard input and output of a `bash` command, without `sudo`. Monitoring on the
     * host may flag that command. It never applies to a bastion host. Default: SSH port forwarding.
     */
    tunnel?: Input<"command">;
    /**
     * Use the OpenSSH configuration of the machine that runs Pulumi: HostName, User, Port, IdentityFile, IdentityAgent, ProxyJump,
     * ProxyCommand and known_hosts. `host` may then be an alias, and `user` and `port` default to what `ssh` would use.
     * The configuration is read for every connection and is not stored in state. Requires `ssh` and `ssh-keygen`. Default: `false`.
     */
    openSsh?: Input<boolean | OpenSshArgs>;
}

/** Command-line options for `ssh`. Paths may start with `~/`; relative paths start at the Pulumi program's directory. */
export interface OpenSshArgs {
    /**
     * Log in with the local `ssh` instead of the built-in client, for example to use certificates. Requires OpenSSH 8.5 or later on
     * Linux or macOS. Cannot be combined with `password`. Changing it restarts nothing. Default: `false`.
     */
    client?: Input<boolean>;
    /** Configuration file (`ssh -F`). Must not contain shell metacharacters. Default: `~/.ssh/config` and the system-wide file. */
    configFile?: Input<string>;
    /** Path of a private key (`ssh -i`), tried before the configured keys. Only the path is stored in state. */
    identityFile?: Input<string>;
    /** ssh_config options that override the configuration file (`ssh -o`). Stored in state, unencrypted unless passed as secrets. */
    options?: Input<Readonly<Record<string, Input<string>>>>;
}

/** Address and SSH settings of a bastion host. */
export interface ProxyConnectionArgs extends LoginArgs {
    /** IP address or DNS name of the bastion host. */
    host: Input<string>;
}

/** An existing controller through which the provider can reach etcd and the Kubernetes API. */
export interface ControllerAddressArgs {
    /** IP address or name of the controller for SSH connections. */
    host: Input<string>;
    /** SSH settings of this controller. Default: `cluster.connection`. */
    connection?: Input<ConnectionArgs>;
}

/** The cluster that a node belongs to. Changing these settings never replaces a node. */
export interface ClusterArgs {
    /**
     * Controllers through which to reach the cluster: addresses, or objects for controllers with their own SSH settings. Must not
     * be empty. They are tried in order, skipping the node being changed and any host that is unreachable, is not a controller
     * yet, or belongs to a different cluster.
     */
    controllers: Input<readonly Input<string | ControllerAddressArgs>[]>;
    /** SSH settings for controllers that have none of their own. Default: the resource's `connection`, without its `hostKey`. */
    connection?: Input<ConnectionArgs>;
    /** Expected UID of the `kube-system` namespace. A controller with a different UID is not used. Default: pinned on first contact. */
    id?: Input<string>;
    /** Expected fingerprint of the cluster CA's public key, `sha256:<hex>`. A controller with a different CA is not used. Default: pinned on first contact. */
    caFingerprint?: Input<string>;
    /** Removing a healthy controller is refused, before any change, if fewer healthy controllers than this would remain. Default: 1. */
    minControllers?: Input<number>;
    /** Adding a controller is refused, before any change, if the cluster would have more controllers than this. Default: 7, plus room for the new controllers during a replacement. */
    maxControllers?: Input<number>;
}
