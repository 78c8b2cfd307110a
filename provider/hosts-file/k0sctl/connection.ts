import { omitUndefined, undefinedIfEmpty } from "../../basics/omit-undefined";
import type { RawObject } from "../../model/raw-object";
import type { LocalFiles } from "../host-list";
import type { Field } from "./field";

interface SshTarget {
    readonly host: string | undefined;
    readonly connection: RawObject;
}

/** The keywords of ssh_config whose lists are separated by commas, not by spaces. */
const COMMA_SEPARATED = /^(ciphers|macs|proxyjump)$|(algorithms|keytypes|authentications|devices)$/i;

export interface ConnectionOptions {
    /** Whether the SSH fields may be on the host entry itself, as in the hosts file of mkectl (MKE's installer). */
    readonly allowsInlineSsh: boolean;
    /** Whether the caller enabled the OpenSSH configuration for all hosts. */
    readonly usesOpenSsh: boolean;
    readonly localFiles: LocalFiles;
}

/** Translates a k0sctl host entry to the inputs `host` and `connection`. Undefined if it has no usable SSH settings. */
export function readConnection(entry: Field, options: ConnectionOptions): SshTarget | undefined {
    const ssh = entry.child("ssh");
    const openSsh = entry.child("openSSH");
    if (!checkTransportSupported(entry)) return undefined;
    if (ssh.isSet && openSsh.isSet) {
        openSsh.error("openSSH cannot be combined with ssh");
        return undefined;
    }
    if (openSsh.isSet) return readOpenSsh(openSsh);
    if (ssh.isSet) {
        const target = readSsh(ssh, options);
        ssh.rejectUnreadChildren();
        return target;
    }
    if (options.allowsInlineSsh && entry.child("address").isSet) return readSsh(entry, options);
    entry.error("ssh.address or openSSH.address is required");
    return undefined;
}

/** Reports an error and returns false if the host uses WinRM or a local connection. */
function checkTransportSupported(entry: Field): boolean {
    const localhost = entry.child("localhost");
    const winRm = [entry.child("winRM"), entry.child("winrm")].find(({ isSet }) => isSet);
    if (winRm !== undefined) {
        winRm.error("Windows hosts (winRM) are not supported");
        return false;
    }
    const localhostEnabled = localhost.isMap ? localhost.child("enabled") : localhost;
    if (localhostEnabled.boolean()) {
        localhost.error("localhost connections are not supported; use ssh with the machine's address");
        return false;
    }
    return true;
}

function readSsh(ssh: Field, options: ConnectionOptions): SshTarget {
    const { host, connection } = readEndpoint(ssh);
    const path = ssh.child("keyPath").text();
    const hostKey = ssh.child("hostKey").text();
    const bastion = ssh.child("bastion");
    const ignoresConfig = ssh.child("ignoreSSHConfig").boolean();
    const sshOptions = readOptions(ssh);
    // `connection.proxy` neither has `openSsh` nor can be combined with it.
    if (sshOptions !== undefined && !bastion.isSet && ssh.name !== "bastion") {
        const openSsh = omitUndefined({
            configFile: ignoresConfig ? "none" : undefined,
            identityFile: path,
            options: sshOptions,
        });
        // Unlike with `openSSH`, k0sctl defaults to root here, and lets the options override port 22.
        const { user = "root", port } = connection;
        return { host, connection: omitUndefined({ user, port: port === 22 ? undefined : port, hostKey, openSsh }) };
    }
    for (const name of Object.keys(sshOptions ?? {})) {
        const option = ssh.child("options").child(name);
        const reason = "cannot be combined with bastion; use the option ProxyJump instead of bastion";
        // Without one of these options, the address would lead to another machine.
        if (/^(hostname|port)$/i.test(name)) option.error(`${name} ${reason}`);
        else option.warn(`${name} is ignored: options ${reason}`);
    }
    const usesOpenSsh = options.usesOpenSsh && !bastion.isSet && !ignoresConfig;
    // In k0sctl, a public key in `keyPath` selects the matching key in the SSH agent, as OpenSSH's IdentityFile does.
    const selectsAgentKey =
        !usesOpenSsh && path !== undefined && (options.localFiles.isPublicKey?.(path) ?? path.endsWith(".pub"));
    const keyPath = selectsAgentKey ? undefined : path;
    if (selectsAgentKey) {
        ssh.child("keyPath").warn(
            "keyPath is a public key, so the SSH agent is used. All of its keys are offered; " +
                "to offer only this one, use openSSH with the option IdentitiesOnly",
        );
    }
    if (path === undefined && !usesOpenSsh) {
        ssh.warn(
            "keyPath is not set, so the SSH agent or PULUMI_MKE_PRIVATE_KEY is used; " +
                "~/.ssh/config and the default keys in ~/.ssh are read only with openSSH",
        );
    }
    const bastionTarget = bastion.isSet ? readSsh(bastion, { ...options, usesOpenSsh: false }) : undefined;
    bastion.rejectUnreadChildren();
    const proxy = bastionTarget && { host: bastionTarget.host, ...bastionTarget.connection };
    // `false` exempts the host from the caller's option `openSsh`.
    const openSsh = ignoresConfig && options.usesOpenSsh ? false : undefined;
    return { host, connection: { ...connection, ...omitUndefined({ keyPath, hostKey, proxy, openSsh }) } };
}

function readOpenSsh(ssh: Field): SshTarget {
    const { host, connection } = readEndpoint(ssh);
    const openSsh = omitUndefined({
        configFile: ssh.child("configPath").text(),
        identityFile: ssh.child("keyPath").text(),
        options: readOptions(ssh),
    });
    const multiplexing = ssh.child("disableMultiplexing");
    if (multiplexing.isSet) multiplexing.warn("disableMultiplexing is ignored: no OpenSSH control socket is used");
    ssh.rejectUnreadChildren();
    return { host, connection: { ...connection, openSsh: Object.keys(openSsh).length === 0 ? true : openSsh } };
}

/** Returns the options as `ssh -o` takes them. An option without a value is not set. */
function readOptions(ssh: Field): RawObject | undefined {
    const entries = ssh
        .child("options")
        .unreadChildren()
        .flatMap((option) => {
            const name = option.resolveNow(option.name);
            const value = (option.isList ? option.items() : [option])
                .map((item) => (item.text() ?? "").replace(/^(true|on)$/i, "yes").replace(/^(false|off)$/i, "no"))
                .join(COMMA_SEPARATED.test(name) ? "," : " ");
            return value === "" ? [] : [[name, value] as const];
        });
    return undefinedIfEmpty(Object.fromEntries(entries));
}

function readEndpoint(ssh: Field): SshTarget {
    const host = ssh.child("address").text();
    if (host === undefined) ssh.error(`${ssh.name}.address is required`);
    return { host, connection: omitUndefined({ user: ssh.child("user").text(), port: ssh.child("port").integer() }) };
}
