/** Where an OCI artifact is: `registry.example.com:5000/mke/k0s:v1.36.3` or `…/mke/k0s@sha256:…`. */
export interface ArtifactReference {
    /** Includes the port, if any. */
    readonly registry: string;
    readonly repository: string;
    /** Tag or digest. */
    readonly reference: string;
}

/** Assumes that input validation has accepted the reference, so that it names a registry. */
export function parseReference(text: string): ArtifactReference {
    const slash = text.indexOf("/");
    const path = text.slice(slash + 1);
    const separatorIndex = path.includes("@") ? path.indexOf("@") : path.lastIndexOf(":");
    return {
        registry: text.slice(0, slash),
        repository: path.slice(0, separatorIndex),
        reference: path.slice(separatorIndex + 1),
    };
}

/** The registry part of an address without a scheme, such as MkeConfig's `imageRegistry.url`. */
export function registryOf(address: string): string {
    return (
        address
            .replace(/^[a-z]+:\/\//, "")
            .split("/")[0]
            ?.toLowerCase() ?? ""
    );
}
