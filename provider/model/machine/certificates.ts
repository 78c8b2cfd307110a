/** A certificate on a controller. Times are milliseconds since 1970. */
export interface CertificateFacts {
    /** Common names. */
    readonly subject: string;
    readonly issuer: string;
    readonly issuedAt: number;
    readonly expiresAt: number;
}

/** A certificate is absent if its file is missing or cannot be parsed. */
export interface ControllerCertificates {
    /** The API server's certificate. k0s issues the controller's other certificates at the same time. */
    readonly server: CertificateFacts;
    readonly ca?: CertificateFacts;
    readonly etcdCa?: CertificateFacts;
}
