import * as kubernetes from "@pulumi/kubernetes";
import * as pulumi from "@pulumi/pulumi";
import { getClusterOutput, MkeControlPlane, MkeWorkerPool } from "pulumi-mke";

const connection = { user: "root", privateKey: new pulumi.Config().requireSecret("privateKey") };

const controlPlane = new MkeControlPlane("controller", {
    connection,
    hosts: ["10.77.0.11", "10.77.0.12", "10.77.0.13"],
    bootstrap: true,
    k0s: { version: "v1.37.4+k0s.0" },
});
const { cluster, kubeconfig } = controlPlane;
const workers = new MkeWorkerPool("worker", { cluster, connection, hosts: ["10.77.0.21", "10.77.0.22"] });

const provider = new kubernetes.Provider("cluster", {
    kubeconfig,
    // Without this, a changed kubeconfig can replace everything that the provider deployed.
    clusterIdentifier: getClusterOutput({ cluster }).id,
});
const labels = { app: "hello" };
new kubernetes.apps.v1.Deployment(
    "hello",
    {
        spec: {
            replicas: 2,
            selector: { matchLabels: labels },
            template: { metadata: { labels }, spec: { containers: [{ name: "hello", image: "nginx:1.29" }] } },
        },
    },
    { provider, dependsOn: workers },
);
