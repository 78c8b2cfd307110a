import * as pulumi from "@pulumi/pulumi";
import { MkeWorkerPool } from "pulumi-mke";

const config = new pulumi.Config();

// The key is not here, and so not in the state: PULUMI_MKE_PRIVATE_KEY is tried on every host.
const connection = { user: "root" };

new MkeWorkerPool("worker", {
    cluster: { controllers: config.requireObject<string[]>("controllers"), connection },
    connection,
    hosts: config.requireObject<string[]>("workers"),
});
