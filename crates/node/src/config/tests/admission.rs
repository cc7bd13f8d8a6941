//! Mistakes in `[admission]` and `[[peer]]`.

use super::*;

#[test]
fn peers_and_rules_that_cannot_work_are_told() {
    let more = "[admission]\nemergency = [\"1 12\"]\nalgorithms = [\"SHA-1\"]\nnonce_s = 0\n\
                priority = [\"ets\", \"wps.0\", \"dsn.\", \"ets.0, ets.1\"]\n\
                [[peer]]\nname = \"a b\"\naddress = \"trunk.example\"\ndial = [\"0x\"]\n\
                [[peer]]\nname = \"c\"\naddress = [\"10.0.0.0/8\", \"10.0.0.1/8\"]\nlogin = true\n\
                [[peer]]\nname = \"c\"\naddress = []\n";
    check_golden("admission", &(whole() + more), None);
}
