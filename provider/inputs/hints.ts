export const KEY_PATH_HINT = 'is not an input; privateKey takes the key itself: fs.readFileSync(path, "utf8")';

/** Error messages for names that users commonly mistake for node inputs. Each points to the right input. */
export const nodeInputHints = {
    name: "is not an input; did you mean nodeName?",
    // Field names from k0sctl.yaml.
    address: "is not supported here; use host",
    ssh: "is not supported here; use connection, and host for the address",
    keyPath: `${KEY_PATH_HINT}, in connection`,
    bastion: "is not supported here; use connection.proxy",
    hostname: "is not supported here; use nodeName",
    privateInterface: "is not an input; privateAddress takes the address",
    noTaints: 'is not an input; add "--no-taints" to installFlags',
    uploadBinary: "is not needed: k0s is copied from a controller, or from k0s.localPath",
    k0sBinaryPath: "is not supported here; use k0s.localPath",
    k0sDownloadURL: "is not supported here; use k0s.downloadUrl",
    k0sInstallPath: "is not supported here; use k0s.installPath",
    version: "is not supported here; use k0s.version",
    user: "is not supported here; use connection.user",
    port: "is not supported here; use connection.port",
    privateKey: "is not supported here; use connection.privateKey",
    password: "is not supported here; use connection.password",
    controllers: "is not supported here; use cluster.controllers",
};

/** Error messages for k0sctl's hook names, which `hooks` does not accept. */
export const hookHints = {
    apply: "is not a supported hook; use beforeAdd and afterAdd",
    install: "is not a supported hook; use beforeAdd and afterAdd",
    upgrade: "is not a supported hook; use beforeUpgrade and afterUpgrade",
    reset: "is not a supported hook; use beforeRemove and afterRemove",
};
