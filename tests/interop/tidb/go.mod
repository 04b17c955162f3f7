// It only pins the version of TiDB that the tests run. The replacements are those that TiDB needs.
module flotilla/tests/interop/tidb

go 1.27.0

// This TiDB was written for the behavior of Go 1.21.
godebug default=go1.21

require github.com/pingcap/tidb v1.1.0-beta.0.20231124053542-069631e2ecfe

replace (
	github.com/dgrijalva/jwt-go => github.com/form3tech-oss/jwt-go v3.2.6-0.20210809144907-32ab6a8243d7+incompatible
	github.com/go-ldap/ldap/v3 => github.com/YangKeao/ldap/v3 v3.4.5-0.20230421065457-369a3bab1117
	github.com/pingcap/tidb/pkg/parser => github.com/pingcap/tidb/pkg/parser v0.0.0-20231124053542-069631e2ecfe
)
