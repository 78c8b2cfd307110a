/** What the cluster's configuration says about the images of k0s's system pods. */
export interface ImageSettings {
    readonly neverPulls: boolean;
    readonly runsKubeProxy: boolean;
    /** Versions by their path in `spec.images`, such as `kuberouter.cni`. */
    readonly pinnedVersions: Readonly<Record<string, string>>;
}
