export { etcdQuotaOf } from "../../model/settings/etcd-quota";
