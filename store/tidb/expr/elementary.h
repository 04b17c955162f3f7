// Elementary functions whose results have the same bits as those of TiDB on x86-64.
//
// The C library is more accurate, but a condition must select the same rows whether TiDB or a store
// evaluates it. So these use the same published approximations (Cephes for angles, fdlibm for the
// logarithm, Shibata's for the exponential), and round at the same steps.
//
// Pure functions.
#ifndef FLOTILLA_STORE_TIDB_EXPR_ELEMENTARY_H_
#define FLOTILLA_STORE_TIDB_EXPR_ELEMENTARY_H_

namespace flotilla::store::tidb::elementary {

double Sin(double x);
double Cos(double x);
double Tan(double x);
double Asin(double x);
double Atan(double x);
double Atan2(double y, double x);
double Log(double x);
double Exp(double x);
double Pow(double base, double exponent);

}  // namespace flotilla::store::tidb::elementary

#endif  // FLOTILLA_STORE_TIDB_EXPR_ELEMENTARY_H_
