//! Converts the kind and the harm of a problem.

use asterism_model::problem::{Harm, Kind};

use crate::v1::{self, problem};

impl From<Kind> for problem::Kind {
    fn from(kind: Kind) -> Self {
        Self::from_str_name(&format!("KIND_{kind}").to_ascii_uppercase()).unwrap_or_default()
    }
}

impl From<problem::Kind> for Kind {
    fn from(kind: problem::Kind) -> Self {
        let name = kind.as_str_name().trim_start_matches("KIND_");
        name.to_ascii_lowercase().parse().unwrap_or(Self::Unspecified)
    }
}

impl From<Harm> for problem::Harm {
    fn from(harm: Harm) -> Self {
        match harm {
            Harm::None | Harm::Pending => Self::None,
            Harm::Risk => Self::Risk,
            Harm::Loss | Harm::Standstill => Self::Loss,
        }
    }
}

impl v1::Problem {
    /// An older controller does not look for VMs, so they are assumed.
    pub fn assessed_harm(&self) -> Harm {
        use problem::{Harm::Unspecified, Severity};
        match (self.harm(), self.severity()) {
            (problem::Harm::Loss, _) | (Unspecified, Severity::Broken) => Harm::Loss,
            (problem::Harm::Risk, _) | (Unspecified, Severity::Degraded) => Harm::Risk,
            (Unspecified, _) if self.kind() == problem::Kind::LossyLink => Harm::Risk,
            (problem::Harm::None | Unspecified, _) => Harm::None,
        }
    }
}

#[cfg(test)]
mod tests {
    use strum::VariantArray as _;

    use super::*;

    #[test]
    fn the_kinds_of_verify_have_the_same_names_on_the_wire() {
        let of_verify = Kind::VARIANTS.iter().copied().take_while(|kind| *kind != Kind::NotInitialised);
        let mut converted = Vec::from_iter(of_verify.map(problem::Kind::from));
        converted.sort();
        assert_eq!(converted, Vec::from_iter((1..200).filter_map(|it| problem::Kind::try_from(it).ok())));
        assert!(converted.iter().all(|kind| problem::Kind::from(Kind::from(*kind)) == *kind));
    }
}
