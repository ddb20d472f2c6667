//! Enums that both sides have: variant for variant, with `UNSPECIFIED` on the wire alone.

use asterism_model::{
    Authentication, Cause, Datapath, Detection, DrainExtent, Encapsulation, Mode, Rank, Resilience, Standing,
    Uplinks, config::ShapeConfig as Shape, trunk::TunnelMode,
};

use crate::v1;

/// An enum on the wire that mirrors one of the model.
pub trait Mirror {
    type Model;

    /// `None` for `UNSPECIFIED`.
    fn to_model(self) -> Option<Self::Model>;
}

macro_rules! mirror {
    ($name:ident { $($variant:ident),* }) => {
        mirror!($name { $($variant = $variant),* });
    };
    ($name:ident { $($variant:ident = $wire:ident),* }) => {
        impl From<$name> for v1::$name {
            fn from(value: $name) -> Self {
                match value {
                    $($name::$variant => Self::$wire,)*
                }
            }
        }

        impl Mirror for v1::$name {
            type Model = $name;

            fn to_model(self) -> Option<$name> {
                match self {
                    Self::Unspecified => None,
                    $(Self::$wire => Some($name::$variant),)*
                }
            }
        }
    };
}

mirror!(Authentication { Keys, Certificates });
mirror!(Cause { First, Preferred, Disabled, Removed, Dead, CutOff, Moved, Sick });
mirror!(Datapath { System, Netdev });
mirror!(Detection { Normal, Fast });
mirror!(DrainExtent { Announced, Standby, All, Cut });
mirror!(Encapsulation { Vxlan, Gre, Geneve });
mirror!(Mode { Active, ReadOnly });
mirror!(Rank { Root, RootStandby, NextRoot, NextRootStandby, StarCenter, Standby, Leaf });
mirror!(Resilience { Single, Dual });
mirror!(Shape { Stars, Mesh });
// JSON shows the word of the message, and the manual gives `disabled`.
mirror!(Standing { Enabled = Enabled, Drained = Disabled, Leaving = Leaving });
mirror!(TunnelMode { Own, Shared });
mirror!(Uplinks { Several, One });
