//! The commands for planned moves return when the roles have moved.

use super::stage::{self, end_to_end};

#[test]
fn basic_a_drain_and_the_moves_of_centers_return_when_they_are_done() {
    end_to_end!(|| {
        let lab = stage::cluster(2, 2)?;
        lab.create_network("blue", &[1, 2], &["--wait", "verified"])?;
        let first = lab.star_centers("blue")?["p1"];
        assert!(
            lab.ctl(&format!("host drain {first}"))?
                .starts_with(&format!("host {first} drained (programmed"))
        );
        assert!(!lab.role_holders("blue")?.contains(&first));

        lab.ctl(&format!("host undrain {first} --wait verified"))?;
        let moved = lab.ctl(&format!("network move-center blue --pool p1 --to {}", first.host_name()))?;
        assert!(
            moved.starts_with(&format!("star-center of p1 in network blue moved to {first} (")),
            "{moved}"
        );
        assert_eq!(lab.star_centers("blue")?["p1"], first);

        let other = if lab.topology("blue")?.root == Some(first.to_string()) { "p2" } else { "p1" };
        let moved = lab.ctl(&format!("network move-pool-center blue --to {other}"))?;
        assert!(moved.starts_with(&format!("pool-center of network blue moved to {other} (")), "{moved}");
        assert_eq!(lab.topology("blue")?.root, Some(lab.star_centers("blue")?[other].to_string()));
        Ok(())
    });
}
