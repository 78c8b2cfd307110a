export const NOT_A_PATH = 'is not an input; privateKey takes the key itself: fs.readFileSync(path, "utf8")';

/** For names that are no inputs of a node: what the reader most likely means. */
export const hints = {
    name: "is not an input; did you mean nodeName?",
    // k0sctl's words for a host.
    address: "is not supported here; use host",
    ssh: "is not supported here; use connection, and host for the address",
    keyPath: `${NOT_A_PATH}, in connection`,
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

/** k0sctl's phases. */
export const hookHints = {
    apply: "is not a supported hook; use beforeAdd and afterAdd",
    install: "is not a supported hook; use beforeAdd and afterAdd",
    upgrade: "is not a supported hook; use beforeUpgrade and afterUpgrade",
    reset: "is not a supported hook; use beforeRemove and afterRemove",
};
