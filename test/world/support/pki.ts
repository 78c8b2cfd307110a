/** Issues X.509 certificates for tests. */
import "reflect-metadata";
import { webcrypto } from "node:crypto";
import * as x509 from "@peculiar/x509";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;

/** A certificate and its private key, in PEM format. */
export interface KeyPair {
    readonly cert: string;
    readonly key: string;
}

type Validity = Partial<ReturnType<typeof defaultValidity>>;

/** An in-memory certificate authority. */
export class TestCa {
    private serial = 1;

    private constructor(
        private readonly authority: x509.X509Certificate,
        private readonly keys: webcrypto.CryptoKeyPair,
    ) {}

    /** Creates a CA that is signed by `parent`, or self-signed by default. */
    static async create(name = "kubernetes-ca", parent?: TestCa): Promise<TestCa> {
        const keys = await newKeys();
        const authority = await x509.X509CertificateGenerator.create({
            ...defaultValidity(),
            serialNumber: "01",
            subject: `CN=${name}`,
            issuer: parent?.authority.subject ?? `CN=${name}`,
            publicKey: keys.publicKey,
            signingKey: (parent?.keys ?? keys).privateKey,
            signingAlgorithm: ALGORITHM,
            extensions: [
                new x509.BasicConstraintsExtension(true, undefined, true),
                new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
                await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
            ],
        });
        return new TestCa(authority, keys);
    }

    get cert(): string {
        return this.authority.toString("pem");
    }

    /** Issues a certificate for server and client use, as k0s does. Example subject: `O=system:masters, CN=admin`. */
    async issue(subject: string, altNames: readonly string[] = [], validity: Validity = {}): Promise<KeyPair> {
        const { publicKey, privateKey } = await newKeys();
        const extensions: x509.Extension[] = [new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth])];
        if (altNames.length > 0)
            extensions.push(new x509.SubjectAlternativeNameExtension(altNames.map(alternativeName)));
        const cert = await this.createCertificate({
            ...defaultValidity(),
            ...validity,
            subject,
            publicKey,
            extensions,
        });
        const keyBytes = await webcrypto.subtle.exportKey("pkcs8", privateKey);
        return { cert, key: x509.PemConverter.encode(keyBytes, "PRIVATE KEY") };
    }

    /** Signs a PEM certificate request for client use, as kube-controller-manager does. */
    async sign(request: string, lifetimeSeconds: number): Promise<string> {
        const csr = new x509.Pkcs10CertificateRequest(request);
        if (!(await csr.verify())) throw new Error("the certificate request is not signed with its own key");
        const cert = await this.createCertificate({
            notBefore: new Date(),
            notAfter: new Date(Date.now() + lifetimeSeconds * 1000),
            subject: csr.subjectName.toJSON(),
            publicKey: csr.publicKey,
            extensions: [new x509.ExtendedKeyUsageExtension([clientAuth])],
        });
        return `${cert}\n`;
    }

    private async createCertificate(fields: Omit<x509.X509CertificateCreateWithKeyParams, "signingKey">) {
        this.serial += 1;
        const cert = await x509.X509CertificateGenerator.create({
            ...fields,
            serialNumber: this.serial.toString(16).padStart(4, "0"),
            issuer: this.authority.subject,
            signingKey: this.keys.privateKey,
            signingAlgorithm: ALGORITHM,
        });
        return cert.toString("pem");
    }
}

function alternativeName(name: string): { readonly type: "ip" | "dns"; readonly value: string } {
    return { type: /^[0-9.]+$/.test(name) ? "ip" : "dns", value: name };
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
    return webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
}

function defaultValidity() {
    return { notBefore: new Date(Date.now() - HOUR_MS), notAfter: new Date(Date.now() + YEAR_MS) };
}
